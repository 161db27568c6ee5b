package io.etcdagent.ctl;

import io.etcdagent.testkit.EtcdBinaries;
import java.io.IOException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Transcripts of commands that go through a list of SSH hosts. The tests share one cluster, and leave it healthy. */
@Tag("ci")
final class HostListGoldenIT {

    private static GoldenCluster cluster;
    private static FakeSsh ssh;
    private static String allHosts;
    private static String twoHosts;

    @BeforeAll
    static void startCluster() throws Exception {
        cluster = new GoldenCluster(3);
        ssh = new FakeSsh(cluster);
        allHosts = FakeSsh.hosts(cluster.node(1), cluster.node(2), cluster.node(3));
        twoHosts = FakeSsh.hosts(cluster.node(1), cluster.node(2));
    }

    @AfterAll
    static void stopCluster() throws IOException {
        cluster.close();
    }

    @Test
    void restartAndDefragment_matchGoldenFile() throws Exception {
        cluster.beginTranscript("host-list");
        ssh.run("restart " + allHosts, "n");
        ssh.run("restart --dry-run " + twoHosts, "n");
        ssh.run("restart --if-required " + twoHosts, "n");
        ssh.run("restart --settle 0s " + twoHosts, "y");
        cluster.awaitIdle();
        ssh.run("defragment --dry-run " + allHosts, "n");
        ssh.run("defragment --if-required " + twoHosts, "n");
        ssh.run("defragment " + twoHosts, "y");
        cluster.verify();
    }

    @Test
    void command_matchesGoldenFile() throws Exception {
        cluster.beginTranscript("host-list-command");
        ssh.run("rolling-restart --dry-run " + allHosts + " -- true", "n");
        ssh.run("restart " + twoHosts + " -- true", "n");
        ssh.run("rolling-restart " + twoHosts + " -- no-such-program", "y");
        ssh.run("rolling-restart --settle 0s " + twoHosts + " -- false", "y");
        cluster.awaitIdle();
        ssh.run("rolling-restart --settle 0s " + twoHosts + " -- printenv MEMBER_NAME", "y");
        cluster.verify();
    }

    @Test
    void upgrade_matchesGoldenFile() throws Exception {
        String current = EtcdBinaries.version();
        String nextPatch = current.replaceFirst("[0-9]+$", "999");
        cluster.beginTranscript("upgrade");
        cluster.comment("A downgrade.");
        ssh.run("upgrade 3.0.0 " + allHosts + " -- true", "y");
        cluster.comment("A member is not listed.");
        ssh.run("upgrade " + nextPatch + " " + twoHosts + " -- true", "y");
        cluster.comment("The command installs nothing.");
        ssh.run("upgrade " + nextPatch + " --settle 0s " + allHosts + " -- true", "y");
        cluster.awaitIdle();
        cluster.comment("All members run the version.");
        ssh.run("upgrade v" + current + " " + allHosts + " -- false", "n");
        cluster.verify(text -> text.replace(nextPatch, "<next>").replace(current, "<current>"));
    }
}
