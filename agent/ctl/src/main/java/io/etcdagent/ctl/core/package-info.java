/**
 * What every command needs: the global options, the connection to an agent, and the layout of results and steps. No
 * subcommand belongs here.
 */
@NullMarked
package io.etcdagent.ctl.core;

import org.jspecify.annotations.NullMarked;
