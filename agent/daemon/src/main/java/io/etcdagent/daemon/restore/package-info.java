/**
 * Replaces the whole cluster with one that is made from a backup (restore) or from a member's data (rebuild), and accepts a
 * restore that was performed without the agents. Old data is moved aside, not deleted.
 */
@NullMarked
package io.etcdagent.daemon.restore;

import org.jspecify.annotations.NullMarked;
