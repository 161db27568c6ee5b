/** {@link HostObserver} generates load and records outages while the host tests restart members. */
@NullMarked
package io.etcdagent.packaging.hosts;

import org.jspecify.annotations.NullMarked;
