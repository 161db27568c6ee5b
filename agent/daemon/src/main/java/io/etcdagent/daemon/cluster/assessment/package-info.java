/**
 * The state of this host and its cluster, with one answer to each question, and the readers of the local data behind
 * it. Decisions read that state from here.
 */
@NullMarked
package io.etcdagent.daemon.cluster.assessment;

import org.jspecify.annotations.NullMarked;
