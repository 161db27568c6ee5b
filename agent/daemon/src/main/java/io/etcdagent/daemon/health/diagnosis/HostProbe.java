package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Checks whether the cause of etcd's last exit still holds. It takes no port and no lock, and writes no file, because that
 * could fail a start of etcd or pass for a repair.
 */
public record HostProbe(Network network, EtcdConnections connections, LockTable locks) implements Present.Probe {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    private static final long MIN_FREE_INODES = 16;

    @Override
    public ConditionResult stillHolds(Recheck recheck, LocalMember member) {
        EtcdSettings settings = member.settings();
        // A wrapper may give etcd a network and files of its own.
        if (!settings.isCertain() || settings.hasWrapper()) {
            return Present.UNCHECKED;
        }
        return switch (recheck) {
            case PORTS -> checkPorts(settings.allListenUrls());
            case ADDRESSES -> checkAddresses(settings.allListenUrls());
            case NAMES -> checkNames(member);
            case SPACE -> checkSpace(settings);
            case LOCKS -> checkLocks(settings);
            case TLS_FILES -> checkTlsFiles(member);
            case BY_PRECONDITIONS, IMPOSSIBLE -> Present.UNCHECKED;
        };
    }

    private ConditionResult checkPorts(List<URI> urls) {
        List<Optional<Boolean>> taken = urls.stream().map(this::isTaken).toList();
        if (taken.contains(Optional.of(true))) {
            return ConditionResult.met(urls.get(taken.indexOf(Optional.of(true))) + " is still in use.");
        }
        // etcd also gets this error from its own second listener on a port, which ends with it.
        boolean overlap = urls.stream()
                .anyMatch(url ->
                        urls.stream().filter(other -> overlaps(url, other)).count() > 1);
        return !overlap && taken.stream().allMatch(Optional::isPresent)
                ? ConditionResult.unmet("Its ports are free now.")
                : Present.UNCHECKED;
    }

    /** A listener on any one address keeps etcd from listening on all. */
    private Optional<Boolean> isTaken(URI url) {
        if (EtcdSettings.isWildcard(url)) {
            return network.tcp().hasListener(UrlHost.port(url));
        }
        PortState state = connections.probePort(LocalMember.toConnectable(url), TIMEOUT);
        return Optional.of(state == PortState.OPEN).filter(open -> open || state == PortState.REFUSED);
    }

    private static boolean overlaps(URI url, URI other) {
        return UrlHost.port(url) == UrlHost.port(other)
                && (EtcdSettings.isWildcard(url)
                        || UrlHost.of(LocalMember.toConnectable(url))
                                .equals(UrlHost.of(LocalMember.toConnectable(other))));
    }

    private ConditionResult checkAddresses(List<URI> urls) {
        return urls.stream()
                .filter(url -> !network.isLocal(url))
                .findFirst()
                .map(url -> ConditionResult.met("This host still lacks the address " + UrlHost.of(url) + "."))
                .orElseGet(
                        () -> ConditionResult.unmet(
                                "The address is there now. If it comes late at boot, give etcd's unit Wants= and After=network-online.target."));
    }

    private ConditionResult checkNames(LocalMember member) {
        return Stream.concat(member.peerUrls().stream(), member.initialPeerUrls().stream())
                .filter(url -> !network.resolves(url))
                .findFirst()
                .map(url -> ConditionResult.met(UrlHost.of(url) + " still does not resolve."))
                .orElseGet(() -> ConditionResult.unmet("The names resolve now."));
    }

    private static ConditionResult checkSpace(EtcdSettings settings) {
        List<DiskSpace> disks =
                settings.storageDirectories().stream().map(DiskSpace::of).toList();
        DiskSpace fullest =
                disks.stream().min(Comparator.comparingLong(DiskSpace::free)).orElseThrow();
        if (fullest.isNearlyFull() || !disks.stream().allMatch(disk -> hasFreeInodes(disk.directory()))) {
            return Present.UNCHECKED;
        }
        return ConditionResult.unmet(FileSize.format(fullest.free()) + " is free now.");
    }

    /** Returns false if that is unknown. Java cannot count inodes, and a file system without a limit has a total of 0. */
    private static boolean hasFreeInodes(Path directory) {
        try {
            Command.Result result = new Command(
                            List.of("stat", "--file-system", "--format=%c %d", "--", directory.toString()), TIMEOUT)
                    .run();
            String[] counts = result.stdout().strip().split(" ", 2);
            return result.succeeded()
                    && counts.length == 2
                    && (counts[0].equals("0")
                            || Long.compareUnsigned(Long.parseUnsignedLong(counts[1]), MIN_FREE_INODES) >= 0);
        } catch (IOException | NumberFormatException e) {
            return false;
        }
    }

    private ConditionResult checkLocks(EtcdSettings settings) {
        List<Path> files;
        try {
            files = Stream.concat(
                            Stream.of(settings.databaseFile()),
                            SafeFiles.list(settings.walDirectory().value()).stream())
                    .toList();
        } catch (IOException e) {
            return Present.UNCHECKED;
        }
        if (files.stream().allMatch(locks::isUnlocked)) {
            return ConditionResult.unmet("No process has a lock now.");
        }
        return files.stream().anyMatch(locks::isLocked)
                ? ConditionResult.met("A process still has the lock.")
                : Present.UNCHECKED;
    }

    private static ConditionResult checkTlsFiles(LocalMember member) {
        return EvidenceCollector.tlsFiles(member).stream()
                .filter(file -> !Files.isReadable(file))
                .findFirst()
                .map(file -> ConditionResult.met(file + " is still missing or unreadable."))
                .orElseGet(() -> ConditionResult.unmet("The files are there now."));
    }
}
