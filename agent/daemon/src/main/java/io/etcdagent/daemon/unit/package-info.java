/**
 * The unit that runs etcd on this node. The rest of the agent sees only {@link EtcdUnit}, which {@link SystemdUnit}
 * implements. Beside it are the timer that starts etcd
 * if the agent dies ({@link RescueTimer}) and the operator's own steps while etcd is down ({@link Hooks}).
 */
@NullMarked
package io.etcdagent.daemon.unit;

import org.jspecify.annotations.NullMarked;
