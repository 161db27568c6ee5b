/** Parses and validates the agent's settings. Their defaults are discovered from etcd's, and kept up to date. */
@NullMarked
package io.etcdagent.daemon.config;

import org.jspecify.annotations.NullMarked;
