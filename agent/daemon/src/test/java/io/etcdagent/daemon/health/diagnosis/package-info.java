@NullMarked
package io.etcdagent.daemon.health.diagnosis;

import org.jspecify.annotations.NullMarked;
