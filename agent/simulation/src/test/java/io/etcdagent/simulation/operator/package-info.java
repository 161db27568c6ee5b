/**
 * The operator who follows the suggested steps, and the shell in which they run. It reaches an agent only through the
 * API.
 */
@NullMarked
package io.etcdagent.simulation.operator;

import org.jspecify.annotations.NullMarked;
