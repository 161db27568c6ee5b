package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.Utf8Input;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.files.UntrustedLinkException;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.Upload;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Objects;
import java.util.Set;

/**
 * The caller's file that a restore names. This process reads it with the caller's rights, and sends it to an agent. Root
 * follows no symbolic link of another user, because etcd's user can read the copy.
 */
public final class RestoreFile {

    private static final String NOT_COPIED = "The file was not copied. Nothing was changed.";

    private RestoreFile() {}

    /**
     * Returns the {@link OperationRequest#backup} for the argument of {@code restore}: the absolute path of a file, or else
     * the name of a backup. A backup that a host lists takes precedence over a file of that name in the working directory.
     *
     * @throws CommandException if it is a file that no agent could restore
     */
    public static String resolve(EtcdAgentCtl ctl, String argument) throws CommandException {
        Path file = Utf8Input.toPath(argument).toAbsolutePath();
        if (!argument.contains("/") && (!Files.isRegularFile(file) || isListedBackup(ctl, argument))) {
            return argument;
        }
        try {
            if (!SafeFiles.readAttributes(file).isRegularFile()) {
                throw CommandException.usage(file + " is not a regular file.");
            }
            // This keeps a wrong file from leaving this machine. The agent checks the whole copy, and its checksum.
            MvccStore.read(file, MvccStore::info);
            return file.toString();
        } catch (IOException e) {
            throw cannotRead(file, e);
        } catch (CorruptionException e) {
            throw new CommandException(
                    ExitCode.REFUSED,
                    Notice.of(file + " is not an intact snapshot. Nothing was changed.")
                            .withDetail("Its first defect: " + e.corruption().problem() + "."),
                    e);
        }
    }

    private static boolean isListedBackup(EtcdAgentCtl ctl, String name) throws CommandException {
        for (AgentHost host : ctl.hosts()) {
            try {
                if (host.client().backups().backups().stream()
                        .anyMatch(backup -> backup.file().equals(name))) {
                    return true;
                }
            } catch (AgentException ignored) {
                // The restore reports a host that does not respond.
            }
        }
        return false;
    }

    /** Copies the file that the request names to a host, which keeps it for that request until the result is closed. */
    public static Upload upload(EtcdAgentCtl ctl, AgentHost host, OperationRequest request)
            throws AgentException, CommandException, InterruptedException {
        return new OperationRunner(ctl, host).sendAfterRestart(() -> send(ctl, host, request));
    }

    private static Upload send(EtcdAgentCtl ctl, AgentHost host, OperationRequest request)
            throws AgentException, CommandException {
        Path file = Path.of(Objects.requireNonNull(request.backup()));
        try (FileChannel channel = SafeFiles.open(file, Set.of(StandardOpenOption.READ));
                ProgressLine progress = new ProgressLine(ctl.terminal())) {
            long bytes = channel.size();
            return host.client()
                    .upload(
                            Objects.requireNonNull(request.requestId()),
                            Channels.newInputStream(channel),
                            bytes,
                            EtcdAgentCtl.IDLE_TIMEOUT,
                            progress.trackTransfer(bytes));
        } catch (IOException e) {
            throw cannotRead(file, e);
        }
    }

    private static CommandException cannotRead(Path file, IOException cause) {
        if (cause instanceof NoSuchFileException) {
            return new CommandException(
                    ExitCode.USAGE,
                    Notice.of(file + " does not exist on this machine.")
                            .withDetail("For a backup on one of the hosts, give its name without a directory."),
                    cause);
        }
        String reason = cause instanceof AccessDeniedException ? "permission denied" : cause.getMessage();
        String detail = cause instanceof UntrustedLinkException ? reason : "Cannot read " + file + ": " + reason;
        return new CommandException(ExitCode.REFUSED, Notice.of(NOT_COPIED).withDetail(detail + "."), cause);
    }
}
