/** Loads PEM certificates and keys in the formats that etcd accepts. */
@NullMarked
package io.etcdagent.protocol.tls;

import org.jspecify.annotations.NullMarked;
