package io.etcdagent.daemon.host.systemd;

/** Tells whether the host needs a reboot, as after an update of its kernel. */
public interface RebootCheck {

    /**
     * Returns whether a reboot is required.
     *
     * @throws UnitException if that cannot be determined
     */
    boolean isRequired() throws UnitException;
}
