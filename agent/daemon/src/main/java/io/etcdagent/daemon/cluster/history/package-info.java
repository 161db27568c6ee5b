/**
 * Finds what only a series of health checks shows: long absences, repeated exits and elections, and data that differs.
 * A single check belongs in {@code cluster.probe}.
 */
@NullMarked
package io.etcdagent.daemon.cluster.history;

import org.jspecify.annotations.NullMarked;
