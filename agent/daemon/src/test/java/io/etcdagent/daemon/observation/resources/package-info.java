@NullMarked
package io.etcdagent.daemon.observation.resources;

import org.jspecify.annotations.NullMarked;
