@NullMarked
package io.etcdagent.daemon.supervision;

import org.jspecify.annotations.NullMarked;
