package io.etcdagent.daemon.host.spelling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.testkit.Commands;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class SpellingTest {

    private static final Spelling KUBEADM = new KubeadmSpelling("m1");

    /** systemd-escape(1) writes a dash in an instance name with a backslash, which a shell would remove. */
    @Test
    void unit_escapedInstanceName_isShellQuoted() {
        Spelling spelling = new UnitSpelling("etcd@k8s\\x2devents.service");

        assertEquals(
                "systemctl stop 'etcd@k8s\\x2devents.service' --job-mode=ignore-requirements",
                spelling.here("", Control.STOP).command());
        assertEquals(
                "journalctl -u 'etcd@k8s\\x2devents.service' -n 50",
                spelling.here("", Control.LOG).command());
    }

    @ParameterizedTest
    @EnumSource(OperationKind.class)
    void kubeadm_dryRun_staysOneOrHasNoCommand(OperationKind kind) {
        Operate dryRun = new Operate(OperationRequest.of(kind).withDryRun(true));

        NextStep step = KUBEADM.here("To try it", dryRun);

        assertTrue(step.isManual() || step.is(dryRun), step::text);
    }

    @ParameterizedTest
    @EnumSource(names = {"START", "STOP", "RESTART"})
    void kubeadm_earlierActionFails_changesNothing(Control control) {
        String command = KUBEADM.here("", new Action.Shell("false"), control).command();

        assertEquals(
                "",
                Commands.run(List.of(
                        "sh",
                        "-c",
                        "uname() { echo m1; }; systemctl() { echo called; }; pkill() { echo called; }; " + command
                                + "; true")));
    }

    @Test
    void operate_consentToLoss_cannotBePartOfStep() {
        OperationRequest request = OperationRequest.of(OperationKind.RECOVER).withAcceptLoss(List.of("m1"));

        assertThrows(IllegalArgumentException.class, () -> new Operate(request));
    }
}
