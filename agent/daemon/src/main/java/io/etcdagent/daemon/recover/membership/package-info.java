/**
 * The operations that remove an existing member: leave and remove. Each changes the member list with a single call, so
 * after an interruption that list shows whether the operation must be completed.
 */
@NullMarked
package io.etcdagent.daemon.recover.membership;

import org.jspecify.annotations.NullMarked;
