package io.etcdagent.simulation.host;

import io.etcdagent.daemon.etcd.model.Member;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;

/** The operator's host inventory. It tracks existing and lost hosts, and provisions new ones. */
public final class Inventory {

    private static final int MAX_HOSTS = 7;

    private final List<SimulatedHost> hosts;
    private final Set<String> lostHosts = new HashSet<>();
    private final Map<String, Instant> diskReplacements = new HashMap<>();
    private final Function<String, SimulatedHost> provisioner;

    /**
     * Creates an inventory.
     *
     * @param provisioner installs etcd and the agent on a new host with the given name
     */
    public Inventory(List<SimulatedHost> hosts, Function<String, SimulatedHost> provisioner) {
        this.hosts = new ArrayList<>(hosts);
        this.provisioner = provisioner;
    }

    /** Returns all hosts, including the lost ones. */
    public List<SimulatedHost> hosts() {
        return Collections.unmodifiableList(hosts);
    }

    /** Returns the hosts that the operator can log in to. */
    public List<SimulatedHost> reachableHosts() {
        return hosts.stream().filter(SimulatedHost::isPoweredOn).toList();
    }

    public List<SimulatedHost> survivingHosts() {
        return hosts.stream().filter(host -> !isLost(host.name())).toList();
    }

    public Optional<SimulatedHost> find(String name) {
        return hosts.stream().filter(host -> host.name().equals(name)).findFirst();
    }

    public SimulatedHost hostOf(Member member) {
        return find(member.peerUrls().get(0).getHost()).orElseThrow();
    }

    public boolean isLost(String name) {
        return lostHosts.contains(name);
    }

    public boolean hasLostHost() {
        return !lostHosts.isEmpty();
    }

    public void setLost(SimulatedHost host, boolean lost) {
        if (lost) {
            lostHosts.add(host.name());
        } else {
            lostHosts.remove(host.name());
        }
    }

    public void recordDiskReplacement(SimulatedHost host, Instant time) {
        diskReplacements.put(host.name(), time);
    }

    public boolean wasDiskReplaced(String name) {
        return diskReplacements.containsKey(name);
    }

    public boolean wasDiskReplacedSince(String name, Instant time) {
        return diskReplacements.getOrDefault(name, Instant.MIN).isAfter(time);
    }

    /** Adds a new host, unless there are too many already. */
    public Optional<SimulatedHost> provision() {
        if (hosts.size() == MAX_HOSTS) {
            return Optional.empty();
        }
        SimulatedHost host = provisioner.apply("host" + (hosts.size() + 1));
        hosts.add(host);
        return Optional.of(host);
    }
}
