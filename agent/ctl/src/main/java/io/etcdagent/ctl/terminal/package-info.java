/**
 * Output to a terminal, a pipe or a file: colors, tables, progress lines and prompts. Nothing here depends on the agent
 * client or the commands.
 */
@NullMarked
package io.etcdagent.ctl.terminal;

import org.jspecify.annotations.NullMarked;
