/** Parses and validates the agent's settings, with defaults discovered from etcd's configuration. */
@NullMarked
package io.etcdagent.daemon.config;

import org.jspecify.annotations.NullMarked;
