/**
 * Programs run by {@code packaging/quickstart.sh} and the host tests. {@link Quickstart} shows the four main tasks, and
 * {@link HostObserver} generates load and records outages while the host tests restart members.
 */
@NullMarked
package io.etcdagent.packaging.quickstart;

import org.jspecify.annotations.NullMarked;
