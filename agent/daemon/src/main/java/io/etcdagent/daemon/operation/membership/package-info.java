/**
 * The operations that remove an existing member: leave and remove.
 *
 * <p>Each operation changes the member list with a single call. After an interruption, the member list shows whether
 * that call took effect, and thus whether the operation must be completed.
 */
@NullMarked
package io.etcdagent.daemon.operation.membership;

import org.jspecify.annotations.NullMarked;
