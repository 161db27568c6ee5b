package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * etcd's tool for data files: etcdutl, which was added in etcd 3.5 and is required as of 3.6, or else etcdctl.
 *
 * @param directories where to look for it, in order of preference
 */
public record EtcdTool(List<Path> directories, ProcessLauncher launcher) {

    private static final Duration HELP_TIMEOUT = Duration.ofSeconds(30);

    public Optional<Path> find() {
        return Stream.of("etcdutl", "etcdctl")
                .flatMap(name -> directories.stream().map(directory -> directory.resolve(name)))
                .filter(Files::isExecutable)
                .findFirst();
    }

    /** Returns whether the subcommand works on files. That of etcdctl 3.6 does not, whatever the data's version. */
    public boolean takesDataDirectory(List<String> subcommand) throws IOException {
        return require().endsWith("etcdutl") || readHelp(subcommand).contains("--data-dir");
    }

    public String readHelp(List<String> subcommand) throws IOException {
        Command.Result help =
                run(Stream.concat(subcommand.stream(), Stream.of("--help")).toList(), HELP_TIMEOUT);
        if (!help.succeeded()) {
            throw new IOException(require() + " " + String.join(" ", subcommand) + " --help failed with exit status "
                    + help.exitStatus());
        }
        return help.stdout() + help.stderr();
    }

    /** Runs the tool to completion, as the agent's user. */
    public Command.Result run(List<String> arguments, Duration timeout) throws IOException {
        List<String> argv = Stream.concat(Stream.of(require().toString()), arguments.stream())
                .toList();
        return launcher.run(new Command(argv, timeout, Optional.of(Map.of("ETCDCTL_API", "3")), Optional.empty()));
    }

    /** Replaces the database file in a data directory with a copy that has no free pages. No etcd may have it open. */
    public void defragment(Path dataDirectory, Duration timeout) throws IOException {
        Command.Result result = run(List.of("defrag", "--data-dir=" + dataDirectory), timeout);
        if (!result.succeeded()) {
            throw new IOException("etcd's tool has failed: " + describeFailure(result));
        }
    }

    /** Returns the error that the tool has printed, or else its exit status. */
    public static String describeFailure(Command.Result result) {
        return result.stderr()
                .lines()
                .filter(line -> line.startsWith("Error") || line.startsWith("panic"))
                .findFirst()
                .orElse("exit status " + result.exitStatus());
    }

    private Path require() throws IOException {
        return find().orElseThrow(() -> new IOException("neither etcdutl nor etcdctl is installed"));
    }
}
