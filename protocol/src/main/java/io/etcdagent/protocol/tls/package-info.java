/** Loads PEM certificates and keys in the formats that etcd accepts. The agent and its clients share this code. */
@NullMarked
package io.etcdagent.protocol.tls;

import org.jspecify.annotations.NullMarked;
