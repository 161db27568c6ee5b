package io.etcdagent.daemon.api.http;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.UnixSocketTransport;
import io.etcdagent.protocol.client.Upload;
import io.etcdagent.testkit.Await;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Sends files with the shipped client, through the socket, to the shipped {@link Uploads}. */
class UploadTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** Far more than the limit of other request bodies, and than the buffers on the way. */
    private final byte[] content = new byte[3_000_017];

    @TempDir
    Path directory;

    private UnixListenerFixture server;
    private Path copy;

    @BeforeEach
    void setUp() throws IOException {
        new Random(1).nextBytes(content);
        copy = directory.resolve("copy-for-restore-r1");
        // Without heartbeats, only the end of the connection can delete a copy.
        server = new UnixListenerFixture(UnixListenerFixture.noTimers());
        server.api.uploader = new Uploads(directory, new SystemTime())::receive;
    }

    @AfterEach
    void tearDown() throws Exception {
        server.close();
    }

    private Upload upload(String id, InputStream file, long bytes) throws AgentException, IOException {
        return new AgentClient(new UnixSocketTransport(server.socket), TIMEOUT)
                .upload(id, file, bytes, TIMEOUT, sent -> {});
    }

    private Upload upload(String id) throws AgentException, IOException {
        return upload(id, new ByteArrayInputStream(content), content.length);
    }

    private void awaitNoCopy() {
        Await.until("the copy is deleted", TIMEOUT, () -> !Files.exists(copy, LinkOption.NOFOLLOW_LINKS));
    }

    @Test
    void upload_complete_isPrivateAndLastsAsLongAsItsConnection() throws Exception {
        Upload upload = upload("r1");

        assertArrayEquals(content, Files.readAllBytes(copy));
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(copy)));

        upload.close();
        awaitNoCopy();
    }

    @Test
    void upload_idInUse_keepsFirstCopy() throws Exception {
        Upload first = upload("r1");

        assertThrows(AgentProblemException.class, () -> upload("r1", new ByteArrayInputStream(new byte[9]), 9));

        assertArrayEquals(content, Files.readAllBytes(copy));
        first.close();
    }

    @Test
    void upload_fileEndsEarly_leavesNoCopy() {
        assertThrows(IOException.class, () -> upload("r1", new ByteArrayInputStream(content), content.length + 1));

        awaitNoCopy();
    }

    @Test
    void upload_largerThanDisk_isRefusedBeforeContentIsRead() {
        ByteArrayInputStream file = new ByteArrayInputStream(content);

        AgentProblemException e = assertThrows(AgentProblemException.class, () -> upload("r1", file, Long.MAX_VALUE));

        assertTrue(e.problem().detail().contains("must leave 256.0 MiB free"), e::getMessage);
        assertEquals(content.length, file.available());
    }

    @Test
    void upload_linkInPlaceOfCopy_isNotFollowed() throws IOException {
        Path victim = Files.writeString(directory.resolve("victim"), "unchanged");
        Files.createSymbolicLink(copy, victim);

        assertThrows(AgentProblemException.class, () -> upload("r1"));

        assertEquals("unchanged", Files.readString(victim));
        awaitNoCopy();
    }

    @Test
    void upload_idIsPath_isRejected() {
        AgentProblemException e = assertThrows(AgentProblemException.class, () -> upload("a/../../b"));

        assertEquals(400, e.problem().status());
    }

    @Test
    void upload_clientStopsSending_failsAndLeavesNoCopy() throws Exception {
        try (UnixListenerFixture impatient = new UnixListenerFixture(UnixListenerFixture.shortTimeouts())) {
            impatient.api.uploader = server.api.uploader;

            // curl sends no "Expect" for a small body.
            Curl.Result result = impatient.curl(
                    "-XPUT",
                    "-HContent-Type: application/octet-stream",
                    "-HContent-Length: 100",
                    "-dshort",
                    "http://localhost/v1/uploads/r1");

            assertTrue(result.body().contains("the client has stopped sending"), result.body());
            awaitNoCopy();
        }
    }
}
