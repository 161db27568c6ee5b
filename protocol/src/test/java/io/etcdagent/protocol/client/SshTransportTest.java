package io.etcdagent.protocol.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The host suite {@code remote} tests the transport with a real sshd. */
class SshTransportTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    @TempDir
    private Path directory;

    /**
     * Returns a transport whose ssh prints the file "config" as its configuration, reports a master of the user's own, and
     * runs the script for each session.
     */
    private SshTransport withScript(String address, String script) throws IOException {
        Path program = Files.writeString(directory.resolve("ssh"), """
                #!/bin/sh
                case " $* " in *" -G "*) exec cat '%s' ;; *" -O "*) exit 0 ;; esac
                %s
                """.formatted(directory.resolve("config"), script));
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
        return new SshTransport(address, program.toString());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "-oProxyCommand=x",
                "-l@h",
                "u@-h",
                "h;x",
                "$(x)",
                "`x`@h",
                "u x@h",
                "h x",
                "h\nx",
                "h%x",
                "h/x",
                "h:0",
                "[-x]"
            })
    void constructor_optionOrShellCharacter_throws(String destination) {
        assertThrows(IllegalArgumentException.class, () -> new SshTransport("ssh://" + destination));
    }

    @ParameterizedTest
    @CsvSource({
        "etcd_1.example, -- etcd_1.example",
        "ann@corp.example@e1:2222, -l ann@corp.example -p 2222 -- e1",
        "[fd00::1], -- fd00::1"
    })
    void connect_sshFails_reportsItsLastLine(String destination, String arguments) throws IOException {
        SshTransport transport =
                withScript("ssh://" + destination, "echo banner >&2; echo \"$*\" | cut -d '$' -f 1 >&2; exit 255");

        AgentUnreachableException e = assertThrows(AgentUnreachableException.class, () -> transport.connect(TIMEOUT));

        assertEquals(Reason.SSH_FAILED, e.reason());
        assertTrue(String.valueOf(e.getMessage()).contains("BatchMode=yes " + arguments + " sh -c "), e.getMessage());
    }

    @Test
    void connect_loginNeedsPrompt_triesAgainWithoutBatchMode() throws IOException {
        SshTransport transport = withScript(
                "ssh://e1",
                "case $* in *BatchMode*) echo 'Host key verification failed.' ;; *) echo 'Permission denied' ;; esac >&2");

        AgentUnreachableException e = assertThrows(AgentUnreachableException.class, () -> transport.connect(TIMEOUT));

        assertEquals(Reason.SSH_REJECTED, e.reason());
        assertTrue(String.valueOf(e.getMessage()).contains("Permission denied"), e.getMessage());
    }

    /** The keywords are those that the versions 7.4, 8.0 and 8.7 print. */
    @ParameterizedTest
    @CsvSource({
        "permitlocalcommand no, -oPermitLocalCommand=no",
        "permitlocalcommand no;remotecommand tmux attach, -oRemoteCommand=none -oPermitLocalCommand=no",
        "sessiontype none;stdinnull no, -oSessionType=default -oStdinNull=no"
    })
    void ctlProcess_anyVersionOfSsh_passesOnlyOptionsThatItKnows(String config, String options) throws IOException {
        Files.writeString(directory.resolve("config"), config.replace(';', '\n'));

        List<String> command =
                withScript("ssh://e1", "").ctlProcess(List.of(), false).command();

        assertEquals(options, String.join(" ", command.subList(1, command.indexOf("-x"))));
    }

    @Test
    void ctlProcess_everyAsciiCharacter_arrivesUnchanged() throws IOException {
        List<String> words = IntStream.range(1, 128)
                .mapToObj(code -> Character.toString(code) + "7é" + Character.toString(code))
                .toList();

        ProcessBuilder builder = withRemoteCtl("printf '%s\\0' \"$@\"").ctlProcess(words, false);

        assertEquals(
                String.join("\0", words) + "\0",
                new String(builder.start().getInputStream().readAllBytes(), StandardCharsets.UTF_8));
        // tcsh and fish would take any other character in single quotes differently from sh.
        String line = builder.command().get(builder.command().size() - 1);
        assertEquals("", line.replace("\\0", "").replaceAll("[ -~&&[^!\\\\]]", ""));
    }

    @Test
    void connect_noisyLoginAndNoAgent_reportsMissingSocket() throws IOException {
        Path greeting = directory.resolve("greeting");
        try (OutputStream out = Files.newOutputStream(greeting)) {
            StdioBridge.run(directory.resolve("none.sock"), Optional.empty(), InputStream.nullInputStream(), out);
        }
        SshTransport transport = withScript("ssh://e1", "printf 'Welcome\\nback'; cat " + greeting);

        assertEquals(
                Reason.SOCKET_MISSING,
                assertThrows(AgentUnreachableException.class, () -> transport.connect(TIMEOUT))
                        .reason());
    }

    @Test
    void ctlProcess_shellCharactersAndHostVariable_runsLocalFormWithSameArguments() throws IOException {
        SshTransport transport = withRemoteCtl("printf '<%s>' \"$ETCD_AGENTCTL_HOST\" \"$@\"");

        Process process =
                transport.ctlProcess(List.of("a 'b'", "", "$(id); *"), false).start();

        assertEquals(
                "<><a 'b'><><$(id); *>", new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
    }

    @Test
    void request_sessionHangs_timesOut() throws IOException {
        SshTransport transport =
                withScript("ssh://e1", "echo '" + StdioBridge.GREETING + StdioBridge.CONNECTED + "'; exec sleep 60");
        AgentClient client = new AgentClient(transport, Duration.ofMillis(100));

        assertEquals(
                Reason.TIMED_OUT,
                assertThrows(AgentUnreachableException.class, client::health).reason());
    }

    @Test
    void ctlProcess_withoutTerminal_keepsStreamsApartAndReturnsStatus() throws Exception {
        Process process = withRemoteCtl("cat; printf error >&2; exit 3")
                .ctlProcess(List.of(), false)
                .start();
        try (OutputStream in = process.getOutputStream()) {
            in.write('x');
        }

        assertEquals("x", new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
        assertEquals("error", new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8));
        assertEquals(3, process.waitFor());
    }

    @Test
    void ctlProcess_outputIsClosed_runsToItsEnd() throws Exception {
        Process process = withRemoteCtl("cat && seq 100000 && seq 100000 >&2 && exit 7")
                .ctlProcess(List.of(), false)
                .start();

        process.getInputStream().close();
        process.getErrorStream().close();
        process.getOutputStream().close();

        assertEquals(7, process.waitFor());
    }

    /** Returns a transport to a host on which etcd-agentctl is the given script. */
    private SshTransport withRemoteCtl(String script) throws IOException {
        for (Map.Entry<String, String> stub :
                Map.of("sudo", "exit 1", "etcd-agentctl", script).entrySet()) {
            Path file = Files.writeString(directory.resolve(stub.getKey()), "#!/bin/sh\n" + stub.getValue());
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
        }
        return withScript(
                "ssh://e1", "for last; do :; done; ETCD_AGENTCTL_HOST=e2 PATH=" + directory + ":$PATH sh -c \"$last\"");
    }
}
