package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.kubernetes.KubernetesValue;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.net.HttpURLConnection;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Prints the result of {@code get}: one key or the keys with a prefix, with their values or their history. */
final class ValuePrinter {

    private static final int MAX_BINARY_BYTES_SHOWN = 512;
    private static final Problem NOT_FOUND =
            Problem.of("/problems/not-found", "Not found", HttpURLConnection.HTTP_NOT_FOUND, "", null);

    private final EtcdAgentCtl ctl;
    private final Terminal terminal;
    private final ValueOptions options;
    private ExitCode exitCode = ExitCode.OK;

    ValuePrinter(EtcdAgentCtl ctl, ValueOptions options) {
        this.ctl = ctl;
        this.terminal = ctl.terminal();
        this.options = options;
    }

    /**
     * Prints all keys of the source, or else that there are none. A failure is printed and not thrown, so that {@link
     * DatabaseFile} can still report any corruption that caused it.
     *
     * @param absence what else is known if a single key does not exist
     */
    ExitCode print(KeySource source, byte[] name, Absence absence) throws AgentException, CommandException {
        // The JSON of a single key is a document, and not a stream.
        boolean isSingle = !options.prefix && !options.history;
        boolean found = (isSingle && ctl.isJson())
                ? source.read(ctl, line -> setResult(source, line))
                : source.print(ctl, this::printLine);
        if (!found) {
            if (options.prefix && options.history) {
                terminal.printError(
                        "No key has or had the prefix '" + KeyFormat.format(name) + "' since the last compaction.");
            } else if (options.prefix) {
                source.reportNoKeys(ctl, name);
            } else {
                reportFailure(describeAbsence(name, source.header().revision(), absence), NOT_FOUND);
                source.mentionV2Keys(ctl);
            }
            return ExitCode.FAILED;
        }
        return exitCode;
    }

    private void setResult(KeySource source, InspectLine line) {
        if (line.key() != null) {
            ctl.json().setResult(new KeyResponse(source.header(), line.key()));
        }
    }

    /**
     * What is known of a key that does not exist.
     *
     * @param deletedAt the revision at which it was deleted, or 0
     * @param isPrefix whether other keys begin with it
     */
    record Absence(long deletedAt, boolean isPrefix) {

        static final Absence UNKNOWN = new Absence(0, false);
    }

    private Notice describeAbsence(byte[] name, long revision, Absence absence) {
        String key = "'" + KeyFormat.format(name) + "'";
        Notice notice = Notice.of(
                absence.isPrefix()
                        ? key + " is not a key, but a prefix of keys."
                        : "Key " + key + " does not exist at revision " + revision + ".");
        if (absence.deletedAt() != 0) {
            notice = notice.withDetail(
                    "It was deleted at revision " + absence.deletedAt() + ". Add --history to see its changes.");
        }
        if (absence.isPrefix()) {
            notice = notice.withNext(NextStep.forCaller(
                    "To see them",
                    ctl.commandLine().removeOption("--raw").addFlag("--prefix").toString()));
        }
        return notice;
    }

    private void printLine(InspectLine line) {
        EventView event = line.event();
        KeyView key = event == null ? line.key() : event.key();
        if (key == null) {
            return;
        }
        if (event != null && event.kind() == EventKind.DELETE) {
            if (!options.raw) {
                terminal.printBuffered(Color.BOLD.apply(KeyPrinter.formatKey(key.name())));
                terminal.printBuffered("  deleted at revision " + key.modRevision());
            }
        } else if (key.size() == null) {
            reportFailure(Notice.of("The value of '" + KeyPrinter.formatKey(key.name())
                    + "' exceeds the agent's size limit. Use etcdctl get instead."));
        } else if (options.raw) {
            printRaw(KeyPrinter.decodeValue(key));
        } else {
            printKey(key, KeyPrinter.decodeValue(key));
        }
    }

    private void printRaw(byte[] value) {
        if (!terminal.tty()) {
            terminal.out().writeBytes(value);
        } else if (KeyFormat.formatText(value)
                .filter(text -> isUnchanged(text, value))
                .isPresent()) {
            printText(new String(value, StandardCharsets.UTF_8));
        } else {
            reportFailure(Notice.of("The value is not printable. Redirect the output to a file or a pipe."));
        }
    }

    private void printKey(KeyView key, byte[] value) {
        terminal.printBuffered(Color.BOLD.apply(KeyPrinter.formatKey(key.name())));
        if (!options.prefix || options.history) {
            terminal.printBuffered("  " + value.length + (value.length == 1 ? " byte" : " bytes") + ", version "
                    + key.version() + ", modified at revision " + key.modRevision() + ", created at "
                    + key.createRevision());
            if (key.lease() != null) {
                terminal.printBuffered("  lease " + key.lease());
            }
        }
        Optional<KubernetesValue> object = KubernetesValue.of(value);
        object.ifPresent(found -> found.remarks().forEach(remark -> terminal.printBuffered("  " + remark)));
        if (options.full || object.filter(KubernetesValue::isEncrypted).isEmpty()) {
            printValue(object.map(KubernetesValue::yaml)
                    .map(yaml -> yaml.getBytes(StandardCharsets.UTF_8))
                    .orElse(value));
        }
    }

    private void printValue(byte[] value) {
        Optional<String> text = KeyFormat.formatText(value);
        if (text.isPresent()) {
            printText(text.get());
            if (!isUnchanged(text.get(), value)) {
                terminal.printBuffered("  (control characters are escaped)");
            }
        } else if (options.full || value.length <= MAX_BINARY_BYTES_SHOWN) {
            terminal.printBuffered(KeyFormat.format(value));
            terminal.printBuffered("  (binary, escaped)");
        } else {
            terminal.printBuffered(KeyFormat.format(Arrays.copyOf(value, MAX_BINARY_BYTES_SHOWN)));
            terminal.printBuffered(
                    "  (binary, escaped and cut at " + MAX_BINARY_BYTES_SHOWN + " bytes; add --full to see all of it)");
        }
    }

    private static boolean isUnchanged(String text, byte[] value) {
        return Arrays.equals(text.getBytes(StandardCharsets.UTF_8), value);
    }

    /** Writes text that is known to be safe past the terminal's escaping, which would replace its line breaks. */
    private void printText(String text) {
        terminal.out().writeBytes((text.endsWith("\n") ? text : text + '\n').getBytes(StandardCharsets.UTF_8));
    }

    private void reportFailure(Notice notice) {
        reportFailure(notice, null);
    }

    private void reportFailure(Notice notice, @Nullable Problem kind) {
        terminal.out().flush();
        NoticeLayout.format(notice, Color.PLAIN).forEach(terminal::printError);
        exitCode = ExitCode.FAILED;
        ctl.json().setFailure(new Failure(exitCode, notice, List.of(), kind));
    }
}
