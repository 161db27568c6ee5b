package io.etcdagent.daemon.host.systemd;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Stands in for the unit of an etcd that systemd does not run, such as kubeadm's static pod. It observes etcd's process,
 * and refuses to stop or start it. It never reports etcd as down, so nothing attempts a start.
 */
public final class UnmanagedUnit implements EtcdUnit, RescueTimer {

    private static final String REFUSAL = "ETCD_AGENT_UNIT is none, so the agent does not stop or start etcd";
    private static final String MANIFEST = "/etc/kubernetes/manifests/etcd.yaml";

    private final LongSupplier processId;

    /**
     * Creates an instance.
     *
     * @param processId finds etcd's process, and returns 0 if there is none
     */
    public UnmanagedUnit(LongSupplier processId) {
        this.processId = processId;
    }

    /** Returns the error of everything that needs a unit. */
    public static UnitException refusal() {
        return new UnitException(UnitException.Kind.UNMANAGED, REFUSAL);
    }

    @Override
    public String name() {
        return "etcd";
    }

    @Override
    public ManualCommands manualCommands() {
        return new ManualCommands(
                name(),
                "crictl ps --all --name '^etcd$'",
                "crictl logs --tail 50 $(crictl ps --all --latest --quiet --name '^etcd$')",
                "cat " + MANIFEST,
                "mv /etc/kubernetes/etcd.yaml " + MANIFEST,
                "mv " + MANIFEST + " /etc/kubernetes/etcd.yaml");
    }

    @Override
    public UnitState state() throws UnitException {
        long pid = processId.getAsLong();
        if (pid == 0) {
            throw new UnitException(
                    "no etcd process of root, or in a container of root, is running in this host's network");
        }
        return new UnitState(
                UnitState.ActiveState.ACTIVE,
                "running",
                Optional.of("pid-" + pid),
                Optional.empty(),
                pid,
                "success",
                0,
                0);
    }

    @Override
    public void checkControl() throws UnitException {
        throw refusal();
    }

    @Override
    public void stop(Duration timeout) throws UnitException {
        throw refusal();
    }

    @Override
    public void start() throws UnitException {
        throw refusal();
    }

    @Override
    public List<String> logTail(int maxLines) {
        return List.of();
    }

    @Override
    public List<String> invocationLog(int maxLines) {
        return List.of();
    }

    @Override
    public List<String> invocationLog(String invocationId, int maxLines) {
        return List.of();
    }

    @Override
    public RescueTimer rescueTimer() {
        return this;
    }

    @Override
    public void arm() throws UnitException {
        throw refusal();
    }

    @Override
    public void requireArmed() throws UnitException {
        throw refusal();
    }

    @Override
    public void disarm() {}

    @Override
    public String description() {
        return REFUSAL;
    }
}
