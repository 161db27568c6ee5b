/**
 * The health check, from the probe of the members to the report. Start with {@link HealthPipeline}, which ends in
 * {@link HealthReports}.
 */
@NullMarked
package io.etcdagent.daemon.health;

import org.jspecify.annotations.NullMarked;
