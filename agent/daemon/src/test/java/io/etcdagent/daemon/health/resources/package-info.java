@NullMarked
package io.etcdagent.daemon.health.resources;

import org.jspecify.annotations.NullMarked;
