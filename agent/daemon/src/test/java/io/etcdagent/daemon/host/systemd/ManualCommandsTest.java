package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class ManualCommandsTest {

    /** systemd-escape(1) writes a dash in an instance name with a backslash, which a shell would remove. */
    @Test
    void systemd_escapedInstanceName_isShellQuoted() {
        ManualCommands commands = ManualCommands.systemd("etcd@k8s\\x2devents.service");

        assertEquals("systemctl stop 'etcd@k8s\\x2devents.service' --job-mode=ignore-requirements", commands.stop());
        assertEquals("journalctl -u 'etcd@k8s\\x2devents.service' -n 50", commands.log());
    }
}
