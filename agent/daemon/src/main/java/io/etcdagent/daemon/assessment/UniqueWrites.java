package io.etcdagent.daemon.assessment;

/** Whether the local data has acknowledged writes that a cluster lacks. */
public record UniqueWrites(Level level, String evidence) {

    public enum Level {
        NONE,
        POSSIBLE,
        CERTAIN
    }
}
