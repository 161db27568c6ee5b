/**
 * Creates keys that a client sends, if they are absent. This is the only code that writes outside the agents' prefix,
 * and it has no way to change or delete a key.
 */
@NullMarked
package io.etcdagent.daemon.undelete;

import org.jspecify.annotations.NullMarked;
