/** Loads certificates and keys from files, and reloads them when they are renewed. */
@NullMarked
package io.etcdagent.daemon.host.certificates;

import org.jspecify.annotations.NullMarked;
