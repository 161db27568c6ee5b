/**
 * The programs that {@code packaging/quickstart.sh} and the tests on hosts run. {@link Quickstart} restarts a cluster
 * under load and reports what it saw. {@link HostObserver} loads and watches a cluster that others restart.
 */
@NullMarked
package io.etcdagent.packaging.quickstart;

import org.jspecify.annotations.NullMarked;
