package io.etcdagent.simulation.etcd;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/** Computes message digests. */
final class Digests {

    private Digests() {}

    /** Returns the digest for an algorithm that every JDK provides. */
    static byte[] of(String algorithm, byte[] bytes) {
        try {
            return MessageDigest.getInstance(algorithm).digest(bytes);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }
}
