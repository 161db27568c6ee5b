/** Output to a terminal, a pipe or a file. This package does not depend on the agent client or the commands. */
@NullMarked
package io.etcdagent.ctl.terminal;

import org.jspecify.annotations.NullMarked;
