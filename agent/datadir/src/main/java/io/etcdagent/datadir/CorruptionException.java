package io.etcdagent.datadir;

/** Thrown when a file cannot be parsed because it is corrupt. */
public final class CorruptionException extends Exception {

    private static final long serialVersionUID = 1;

    private final Corruption corruption;

    public CorruptionException(Corruption corruption) {
        // Omit the stack trace. A corrupt file can cause thousands of exceptions, and only the file offset matters.
        super(corruption.toString(), null, false, false);
        this.corruption = corruption;
    }

    public Corruption corruption() {
        return corruption;
    }
}
