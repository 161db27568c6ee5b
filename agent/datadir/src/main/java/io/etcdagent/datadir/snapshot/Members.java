package io.etcdagent.datadir.snapshot;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.OptionalLong;

/** The way to the members' snapshots. */
@FunctionalInterface
public interface Members {

    /**
     * A member of the cluster.
     *
     * @param id its ID or name, or empty for the agent's own member
     * @param name what messages call it
     */
    record Member(String id, String name) {

        public static final Member LOCAL = new Member("", "the local member");
    }

    /** A snapshot that is being written to a file. Closing it cancels that, and waits until nothing writes any more. */
    interface Transfer extends Closeable {

        /** Returns the revision of a linearizable read on the member just before the snapshot, unless that has failed. */
        OptionalLong confirmedRevision();

        /** Returns the size of the whole snapshot. */
        long bytes();

        /** Waits until the file is complete and durable, and its checksum matches. */
        void await() throws IOException;
    }

    /** Returns once the member has begun its snapshot, so that no later write is in it. Replaces the file. */
    Transfer download(Member member, Path file) throws IOException;

    /**
     * Like {@link #download}, for a snapshot that is only compared with another, and then deleted. It need not be durable,
     * nor its checksum be verified: damage in transit would show as a difference.
     */
    default Transfer downloadWitness(Member member, Path file) throws IOException {
        return download(member, file);
    }
}
