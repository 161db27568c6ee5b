/**
 * Support for tests, the quickstart and the benchmarks: local etcd clusters with agents, fault injection, a write
 * workload, and an outage observer.
 */
@NullMarked
package io.etcdagent.testkit;

import org.jspecify.annotations.NullMarked;
