/**
 * The commands that start, follow or end an operation or a rollout. The agent checks every gate, so they only build the
 * request and ask for consent.
 */
@NullMarked
package io.etcdagent.ctl.operate;

import org.jspecify.annotations.NullMarked;
