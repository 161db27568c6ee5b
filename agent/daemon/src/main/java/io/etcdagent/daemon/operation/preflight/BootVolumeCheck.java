package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Checks that a boot mounts the volumes of etcd's data again. Otherwise etcd starts on the bare mount point. */
public record BootVolumeCheck(EtcdUnit unit, Supplier<Optional<LocalMember>> settings) {

    List<PreflightFinding> check() {
        LocalMember member = settings.get().orElse(null);
        if (member == null) {
            return List.of();
        }
        List<PreflightFinding> findings = new ArrayList<>();
        try {
            for (String mountPoint : Volumes.findMountPoints(member.settings().storageDirectories())) {
                if (!unit.isMountedAtBoot(mountPoint)) {
                    findings.add(new PreflightFinding(
                            Kind.VOLUME_NOT_AT_BOOT,
                            "etcd's data is on a volume at " + mountPoint + ", which no unit mounts at boot.",
                            List.of(Step.here(
                                    "Add it to /etc/fstab without noauto, or enable its mount unit. Then",
                                    UnitSpelling.RELOAD_UNITS))));
                }
            }
        } catch (IOException | UnitException e) {
            findings.add(new PreflightFinding(
                    Kind.VOLUME_NOT_AT_BOOT,
                    "Cannot tell whether etcd's volumes are mounted at boot: " + e.getMessage() + ".",
                    "Check /etc/fstab yourself, and then override this gate"));
        }
        return findings;
    }
}
