/** Fakes, fixtures and JUnit extensions shared by the tests of the daemon. */
@NullMarked
package io.etcdagent.daemon.testing;

import org.jspecify.annotations.NullMarked;
