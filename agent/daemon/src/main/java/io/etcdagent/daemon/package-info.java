/**
 * The daemon's entry point and wiring. {@link Main} reads the settings, {@link Daemon} adds the listeners and the
 * watchdog to an {@link Agent}, and that creates all other components. The packages follow the flow of a decision:
 *
 * <ol>
 *   <li>{@code host} and {@code etcd} give access to systemd, files, clocks and certificates, and to etcd's API, settings
 *       and keys.
 *   <li>{@code observation} measures the cluster, rollbacks and this host's resources.
 *   <li>{@code decision} assesses that, and decides what is allowed ({@code gates}) and what to do next ({@code advice}).
 *   <li>{@code operation} and {@code backup} act.
 *   <li>{@code api} serves {@code etcd-agentctl}, controllers, Prometheus and systemd's watchdog.
 * </ol>
 *
 * <p>A package depends only on earlier ones. {@code LayersTest} lists and enforces their order.
 */
@NullMarked
package io.etcdagent.daemon;

import org.jspecify.annotations.NullMarked;
