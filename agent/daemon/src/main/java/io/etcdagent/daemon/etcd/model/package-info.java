/**
 * The values of etcd's API, such as members, IDs and versions. They perform no I/O.
 */
@NullMarked
package io.etcdagent.daemon.etcd.model;

import org.jspecify.annotations.NullMarked;
