/**
 * A model of etcd, with Raft, its files and its network. The tests here check that model against the real etcd.
 */
@NullMarked
package io.etcdagent.simulation.etcd;

import org.jspecify.annotations.NullMarked;
