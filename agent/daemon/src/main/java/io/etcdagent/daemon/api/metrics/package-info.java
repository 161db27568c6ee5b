/** The Prometheus {@code /metrics} endpoint. It exposes cached results and their age, and never triggers a check. */
@NullMarked
package io.etcdagent.daemon.api.metrics;

import org.jspecify.annotations.NullMarked;
