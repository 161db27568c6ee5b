/**
 * Says what is wrong, why, and what to do next. Start with {@link HealthPipeline}, which ends in {@link HealthReports}. Nothing
 * that stops etcd imports this package.
 */
@NullMarked
package io.etcdagent.daemon.health;

import org.jspecify.annotations.NullMarked;
