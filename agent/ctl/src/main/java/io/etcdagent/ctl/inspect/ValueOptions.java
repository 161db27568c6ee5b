package io.etcdagent.ctl.inspect;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import picocli.CommandLine.Option;

/** The options that select the values of {@code get}, and control how they are printed. */
final class ValueOptions {

    @Option(names = "--prefix", description = "Show all keys that begin with KEY")
    boolean prefix;

    @Option(names = "--history", description = "Show every change since the last compaction, including deletions")
    boolean history;

    @Option(names = "--full", description = "Show all of a binary value, not just 512 bytes")
    boolean full;

    @Option(names = "--raw", description = "Print only the value (on a terminal, only text)")
    boolean raw;

    void validate(EtcdAgentCtl ctl) throws CommandException {
        if (raw && ctl.isJson()) {
            throw usage("--raw cannot be used with -o json, which prints base64.");
        }
        if (raw && prefix) {
            throw usage("--raw prints one value, so it cannot be used with --prefix.");
        }
    }
}
