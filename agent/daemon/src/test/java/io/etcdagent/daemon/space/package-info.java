@NullMarked
package io.etcdagent.daemon.space;

import org.jspecify.annotations.NullMarked;
