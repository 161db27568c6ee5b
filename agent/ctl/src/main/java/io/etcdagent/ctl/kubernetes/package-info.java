/** Turns the values that Kubernetes stores in etcd into YAML. Performs no I/O, except to load the descriptors. */
@NullMarked
package io.etcdagent.ctl.kubernetes;

import org.jspecify.annotations.NullMarked;
