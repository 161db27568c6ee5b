/**
 * The checkpoint of an operation, and its file. Whatever a restarted agent needs to finish an operation belongs here.
 */
@NullMarked
package io.etcdagent.daemon.operation.state;

import org.jspecify.annotations.NullMarked;
