/**
 * The certificates with which the agent connects to etcd, their verification, and the reasons for which a handshake fails. The TLS listener
 * of the agent itself is in {@code api.http}.
 */
@NullMarked
package io.etcdagent.daemon.etcd.tls;

import org.jspecify.annotations.NullMarked;
