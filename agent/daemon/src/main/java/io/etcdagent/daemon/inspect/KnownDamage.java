package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.host.files.Fingerprint;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers that the local member's database is damaged, until that file is replaced or the agent restarts. The member
 * serves for as long as nobody reads the damaged page, and a read by the agent must not be what ends that. Thread-safe.
 */
final class KnownDamage {
    private record Damage(Optional<Object> inode, String message) {}

    private final Supplier<Optional<Path>> file;
    private volatile @Nullable Damage damage;

    KnownDamage(Supplier<Optional<Path>> file) {
        this.file = file;
    }

    /** Notes the damage, and returns the failure of the read that has found it. */
    EtcdException add(String problem) {
        String message = "This member's database is damaged: " + problem + ".";
        damage = new Damage(readInode(), message);
        return new EtcdException(EtcdException.Kind.DAMAGED, message);
    }

    /** Throws if the local member must not be asked for keys. */
    void requireNone() throws EtcdException {
        Damage known = damage;
        if (known != null && known.inode().equals(readInode())) {
            throw new EtcdException(EtcdException.Kind.DAMAGED, known.message());
        }
    }

    private Optional<Object> readInode() {
        return file.get().map(Fingerprint::of).map(found -> found.attributes().get("ino"));
    }
}
