package io.etcdagent.ctl.restore;

/** Thrown if a host does not respond, or an operation there does not succeed. */
public final class HostException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Obstacle obstacle;
    private final boolean hostMayBeDown;

    /**
     * Creates an exception.
     *
     * @param hostMayBeDown false if anything shows that the host is up, such as a rejected login
     */
    public HostException(Obstacle obstacle, boolean hostMayBeDown) {
        super(obstacle.notice().text());
        this.obstacle = obstacle;
        this.hostMayBeDown = hostMayBeDown;
    }

    public Obstacle obstacle() {
        return obstacle;
    }

    boolean hostMayBeDown() {
        return hostMayBeDown;
    }
}
