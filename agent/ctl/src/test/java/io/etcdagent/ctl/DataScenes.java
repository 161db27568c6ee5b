package io.etcdagent.ctl;

import static io.etcdagent.ctl.Scene.REFUSED;
import static io.etcdagent.ctl.Scene.mistakes;
import static io.etcdagent.ctl.Scene.scene;
import static io.etcdagent.protocol.client.FakeAgent.json;
import static io.etcdagent.protocol.client.FakeAgent.lines;
import static io.etcdagent.protocol.client.FakeAgent.truncatedLines;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.TableView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolesView.PermissionView;
import io.etcdagent.protocol.RolesView.RoleView;
import io.etcdagent.protocol.UsersView;
import io.etcdagent.protocol.UsersView.UserView;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;

/** Scenes of commands that read the data of etcd from an agent or from files. */
final class DataScenes {

    private static final InspectLine HEAD = InspectLine.of(new InspectHeader("cdf8", "7c37", 41, false));
    private static final InspectLine STALE = InspectLine.of(new InspectHeader("cdf8", "7c37", 41, true));
    private static final InspectLine NONE = InspectLine.of(new InspectTrailer(0));
    private static final InspectLine ONE = InspectLine.of(new InspectTrailer(1));

    /** A Kubernetes Service as etcd stores it, in protobuf. */
    private static final String SERVICE = "k8s\0\n\r\n\2v1\22\7Service\22\24\n\22\n\3web\22\0\32\11namespace";

    private static final int PAGE = 4096;
    private static final int ROOT_IN_META = 32;

    private DataScenes() {}

    static Stream<Scene> all() {
        return Stream.of(keys(), get(), tables(), watch(), others(), db(), wal())
                .flatMap(scenes -> scenes);
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(ISO_8859_1));
    }

    private static InspectLine key(String name, String value) {
        return InspectLine.of(new KeyView(base64(name), 5, 17, 3, "694d", (long) value.length(), base64(value)));
    }

    static InspectLine end(String type, String detail) {
        return InspectLine.of(Problem.of("/problems/" + type, "The answer is incomplete", 503, detail, null));
    }

    private static Stream<Scene> keys() {
        InspectLine key = key("/a", "xyz");
        Script one = lines(HEAD, key, ONE);
        return Stream.of(
                scene(
                        "keys '/a\\\\b\\x01'",
                        lines(
                                HEAD,
                                key("/a\\b\u0001\u00ff\n\u001b[2J", "xyz"),
                                InspectLine.of(new KeyView(base64("/b"), 6, 6, 1, null, null, null)),
                                InspectLine.of(new InspectTrailer(2)))),
                scene("keys -o json", one),
                scene("keys", lines(HEAD, NONE)),
                scene("keys '/x\\x01'", lines(HEAD, NONE)),
                scene("keys -o json", lines(HEAD, NONE)),
                scene("keys --consistency=s --rev 7 --keys-only", lines(STALE, key, ONE)));
    }

    private static Stream<Scene> get() {
        Script large = lines(HEAD, key("/a", "x".repeat(600)), ONE);
        return Stream.concat(
                Stream.of(
                        scene("get /a", large),
                        scene("get /a --full", large),
                        scene("get /a --raw", lines(HEAD, key("/a", "x\ny"), ONE)),
                        scene(
                                "get /registry/services/specs/namespace/web",
                                lines(HEAD, key("/registry/services/specs/namespace/web", SERVICE), ONE)),
                        scene("get '/\\x00'", lines(HEAD, NONE)),
                        scene("get /none -o json", lines(HEAD, NONE))),
                mistakes("get 'a\\q'", "get ''", "get /a --raw -o json"));
    }

    private static Stream<Scene> tables() {
        return Stream.of(
                scene(
                        "tables --depth 3",
                        lines(
                                HEAD,
                                InspectLine.of(new TableView("", 0, 12, 3000, 40, null)),
                                InspectLine.of(new TableView(base64("/registry/"), 1, 10, 2048, 40, null)),
                                InspectLine.of(new TableView(base64("/registry/"), 2, 10, 2048, 0, 7L)),
                                InspectLine.of(new TableView(base64("/\u0001/"), 1, 2, 10, 9, null)),
                                InspectLine.of(new InspectTrailer(4)))),
                scene("tables /x", lines(HEAD, InspectLine.of(new TableView(base64("/x"), 0, 0, 0, 0, null)), ONE)),
                // An incomplete table is not shown.
                scene("tables", truncatedLines(HEAD, InspectLine.of(new TableView("", 0, 12, 3000, 40, null)))),
                scene("tables --depth 33", REFUSED));
    }

    private static Stream<Scene> watch() {
        InspectLine put = InspectLine.of(
                new EventView(EventKind.PUT, new KeyView(base64("/a"), 42, 42, 1, null, 3L, base64("a\u0000b"))));
        InspectLine delete =
                InspectLine.of(new EventView(EventKind.DELETE, new KeyView(base64("/a"), 0, 43, 0, null, null, null)));
        InspectLine down = end("unavailable", "etcd does not answer");
        return Stream.of(
                scene("watch /a --rev 42", truncatedLines(HEAD, put, delete)),
                scene("watch /a", truncatedLines(HEAD, put)),
                scene("watch /a --rev 42", lines(HEAD, put, down)),
                scene("watch ''", lines(HEAD, down)),
                scene("watch '$a\\x00' --rev 7", lines(HEAD, down)),
                scene("watch /a", lines(HEAD, put, end("compacted", "the revision is gone"))));
    }

    private static Stream<Scene> others() {
        LeaseView lease = new LeaseView(
                "694d7f",
                600L,
                90L,
                Stream.of("/a", "/b", "/c", "/d").map(DataScenes::base64).toList(),
                null);
        Script away = Scene.problem(503, "/problems/unavailable", "etcd does not answer", "down");
        return Stream.concat(
                Stream.of(
                        scene(
                                "leases --consistency=s",
                                lines(
                                        STALE,
                                        InspectLine.of(lease),
                                        InspectLine.of(new LeaseView(
                                                "1", null, null, null, "only the leader knows more about it")),
                                        InspectLine.of(new InspectTrailer(2)))),
                        scene("users", json(new UsersView(List.of(new UserView("app", List.of("reader", "writer")))))),
                        scene(
                                "roles",
                                json(new RolesView(List.of(new RoleView(
                                        "reader",
                                        List.of(
                                                new PermissionView("read", base64("/app/"), base64("/app0")),
                                                new PermissionView("readwrite", base64("/one"), ""),
                                                new PermissionView("write", base64("\0"), base64("\0")))))))),
                        scene(
                                "snapshot DIR/etcd.db --from etcd-2",
                                SnapshotTest.download(SnapshotTest.snapshot(), SnapshotTest.snapshot().length)),
                        scene("snapshot DIR/x", away),
                        scene("snapshot DIR/x --from a", away)),
                mistakes("snapshot DIR/none/x", "snapshot DIR", "snapshot DIR/db/x", "snapshot ''", "snapshot -"));
    }

    private static Stream<Scene> db() {
        return Stream.of(
                        "db tables",
                        "db tables /registry/pods/ --depth 1",
                        "db tables /none/",
                        "db tables -o json",
                        "db tables --depth=-1",
                        "db keys --rev 8",
                        "db keys 'k\\xff'",
                        "db keys /none/",
                        "db keys /none/ -o json",
                        "db keys /registry/nodes/ -o json",
                        "db keys --rev 99",
                        "db get /registry/pods/default/a",
                        "db get /registry/pods/default/a --history",
                        "db get /registry/pods/default/a --rev 3 --raw",
                        "db get /registry/services/web",
                        "db get /gone/key",
                        "db get /gone/key --history",
                        "db get /gone/key --history -o json",
                        "db get /registry/health -o json",
                        "db leases",
                        "db leases --file DIR/leases",
                        "db meta --file DIR/leases",
                        "db tables --file DIR/sqlite",
                        "db check --file DIR/sqlite",
                        "db members",
                        "db members -o json",
                        "db meta",
                        "db meta -o json",
                        "db check",
                        "db check -o json",
                        "db get",
                        "db get '\\q'",
                        "db meta x",
                        "db check --rev 1",
                        "db keys --history",
                        "db keys -o classic",
                        "db keys key-10 --file DIR/damaged",
                        "db keys key-10 -o json --file DIR/damaged",
                        "db check --file DIR/damaged",
                        "db check -o json --file DIR/damaged",
                        "db check --file DIR/snapshot",
                        "db check --file DIR/changed-snapshot",
                        "db check --file DIR/empty",
                        "db check --file DIR/compressed",
                        "db keys --file DIR/compacted --rev 2",
                        "db keys --file DIR/compacted --rev 3",
                        "db keys --file DIR/lost",
                        "db keys --file DIR/text",
                        "db keys --file DIR/none",
                        "db keys --file DIR",
                        "db --file DIR/db keys /registry/nodes/",
                        "db keys --file")
                .map(line -> scene(line.contains("--file") ? line : line + " --file DIR/db"));
    }

    private static Stream<Scene> wal() {
        return Stream.of(
                        "wal summary --dir DIR/data",
                        "wal summary --dir DIR/data/member/wal",
                        "wal summary --dir DIR --wal-dir DIR/data/member/wal",
                        "wal summary --dir DIR/data -o json",
                        "wal summary --dir DIR/hit",
                        "wal summary --dir DIR/torn",
                        "wal summary --dir DIR/incomplete",
                        "wal summary",
                        "wal summary --dir DIR/none",
                        "wal summary --dir DIR",
                        "wal summary --dir DIR/data --limit 1",
                        "wal sumary --dir DIR/data")
                .map(Scene::scene);
    }

    /** Writes the files that the commands find in DIR. */
    static void writeFiles(Path directory) throws IOException {
        writeStores(directory);
        writeLogs(directory);
    }

    private static void writeStores(Path directory) throws IOException {
        byte[] store = new StoreWriter()
                .lease(0x1234, 60)
                .lease(0x99, 3600)
                .put("/registry/pods/default/b", "v".repeat(7))
                .put("/registry/pods/default/a", "old")
                .put("/registry/pods/default/a", "v".repeat(600))
                .put("/registry/nodes/host", "x\u001b[31m".getBytes(UTF_8), 0x1234)
                .put("/gone/key", "x")
                .delete("/gone/key")
                .put("/registry/health", "1")
                .put("/registry/services/web", SERVICE)
                .put("k\u00ff\n", "1")
                .write();
        Files.write(directory.resolve("db"), store);
        Files.write(
                directory.resolve("compacted"),
                new StoreWriter()
                        .put("a", "1")
                        .put("a", "2")
                        .put("b", "3")
                        .compacted(3)
                        .write());
        StoreWriter many = new StoreWriter();
        for (int number = 0; number < 200; number++) {
            many.put("key-" + number, "value");
        }
        // Page 3 is the second leaf of the keys, with 50 of them.
        Files.write(directory.resolve("damaged"), withUnknownPage(many.write(), 3));
        // Both meta pages lead to this root.
        byte[] small = new StoreWriter().put("a", "1").write();
        int root = (int) ByteBuffer.wrap(small).order(ByteOrder.LITTLE_ENDIAN).getLong(ROOT_IN_META);
        Files.write(directory.resolve("lost"), withUnknownPage(small, root));
        Files.writeString(directory.resolve("text"), "not a database");
        Files.writeString(directory.resolve("sqlite"), "SQLite format 3\0 and so on");
        StoreWriter leases = new StoreWriter().put("/leased", new byte[1], 300);
        for (int id = 1; id <= 300; id++) {
            leases.lease(id, 60);
        }
        Files.write(directory.resolve("leases"), leases.write());
        Files.writeString(directory.resolve("empty"), "");
        Files.writeString(directory.resolve("compressed"), "PK\u0003\u0004 and so on");
        byte[] snapshot = SnapshotTest.of(Files.readAllBytes(directory.resolve("db")));
        Files.write(directory.resolve("snapshot"), snapshot);
        snapshot[snapshot.length - 1] ^= 1;
        Files.write(directory.resolve("changed-snapshot"), snapshot);
    }

    private static byte[] withUnknownPage(byte[] store, int page) {
        store[page * PAGE + 8] = 99;
        return store;
    }

    private static void writeLogs(Path directory) throws IOException {
        log(directory.resolve("data")).save(1024);

        WalWriter hit = log(directory.resolve("hit")).put(4, 2, "hit").put(5, 2, "left");
        List<Integer> borders = hit.save(1024);
        byte[] bytes = Files.readAllBytes(hit.file());
        bytes[borders.get(borders.size() - 3) + 30] ^= 1;
        Files.write(hit.file(), bytes);

        WalWriter torn = log(directory.resolve("torn"));
        int end = torn.save(0).stream().mapToInt(border -> border).max().orElseThrow();
        Files.write(torn.file(), Arrays.copyOf(Files.readAllBytes(torn.file()), end - 12));

        WalWriter incomplete = log(directory.resolve("incomplete"));
        incomplete.save(1024);
        Files.move(incomplete.file(), incomplete.file().resolveSibling("0000000000000001-0000000000000004.wal"));
    }

    private static WalWriter log(Path data) {
        WalWriter log = new WalWriter(data.resolve("member/wal"));
        log.confChange(1, 1, 0, WalWriter.MEMBER, "{\"id\":1,\"peerURLs\":[\"http://a:2380\"],\"name\":\"a\"}");
        return log.put(2, 1, "plain").put(3, 2, "bin\u0001ary\\").state(2, WalWriter.MEMBER, 3);
    }
}
