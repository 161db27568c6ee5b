/**
 * Discovers the local etcd's addresses, certificates and configuration problems from its unit, its process and its
 * files. Discovery also works while etcd is down.
 */
@NullMarked
package io.etcdagent.daemon.etcd.settings;

import org.jspecify.annotations.NullMarked;
