package io.etcdagent.ctl.restart;

import org.jspecify.annotations.Nullable;

/**
 * The shell lines that run on the caller's machine around each member's turn. They may have secrets, so they are never sent
 * to a host.
 *
 * @param before runs once the member's gates pass, and before it is stopped
 * @param after runs once the member is verified, or to undo {@code before} if the member was not stopped after all
 */
public record Hooks(@Nullable String before, @Nullable String after) {

    public static final Hooks NONE = new Hooks(null, null);
}
