package io.etcdagent.ctl.restore;

/** Thrown if a host does not respond, or an operation there does not succeed. */
public final class HostException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Obstacle obstacle;

    public HostException(Obstacle obstacle) {
        super(obstacle.notice().text());
        this.obstacle = obstacle;
    }

    public Obstacle obstacle() {
        return obstacle;
    }
}
