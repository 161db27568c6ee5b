/**
 * Operations that replace the local member (recover, join) or its whole cluster (rebuild), and the acceptance of a
 * restore that was performed without the agents. They move old data aside instead of deleting it.
 */
@NullMarked
package io.etcdagent.daemon.recover;

import org.jspecify.annotations.NullMarked;
