/** The state of this host and its cluster, with one answer to each question. Decisions read it from here. */
@NullMarked
package io.etcdagent.daemon.decision.assessment;

import org.jspecify.annotations.NullMarked;
