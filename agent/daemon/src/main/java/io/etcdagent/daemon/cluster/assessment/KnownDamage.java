package io.etcdagent.daemon.cluster.assessment;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.Fingerprint;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers that the local member's database is damaged, until that file is replaced. The member serves for as long as
 * nobody reads the damaged page, and neither a read nor a restart by the agent must be what ends that. Thread-safe.
 */
public final class KnownDamage {

    /**
     * The content of {@code damage.json}. An identifier is empty if it was unknown.
     *
     * @param inode that of the file. The number of its device can change with a boot
     * @param member the member's ID, because a new member's file can get the inode of a deleted one
     */
    @Json
    public record Damage(String inode, String member, String problem) {}

    private final Supplier<Optional<Path>> database;
    private final Supplier<Optional<MemberId>> member;
    private final StateFile<Damage> file;

    private volatile Runnable listener = () -> {};
    private volatile @Nullable Damage damage;

    /** Loads what an earlier agent has found. */
    public KnownDamage(Path stateDirectory, Supplier<Optional<Path>> database, Supplier<Optional<MemberId>> member) {
        this.database = database;
        this.member = member;
        this.file = new StateFile<>(stateDirectory.resolve("damage.json"), StoredFormat.DAMAGE, Damage.class);
        this.damage = file.read(Function.identity()).orElse(null);
    }

    /** Sets what is called after damage has been found, on the thread that has found it. */
    public void setListener(Runnable listener) {
        this.listener = listener;
    }

    /** Notes the damage, and returns the failure of the read that has found it. */
    public EtcdException add(String problem) {
        remember(new Damage(readInode(), readMember(), problem));
        listener.run();
        return toException(problem);
    }

    private synchronized void remember(Damage found) {
        damage = found;
        // Without the inode, a replacement would go unnoticed, so a restart of the agent is the only end.
        if (!found.inode().isEmpty()) {
            file.write(found, "After a restart, the agent will not know that the database is damaged.");
        }
    }

    /** Returns whether damage is on record, without checking that the file is still the same. Does not block. */
    public boolean wasFound() {
        return damage != null;
    }

    /** Returns what is wrong with the database. Touches etcd's disk only if damage is known. */
    public Optional<String> find() {
        Damage known = damage;
        if (known == null) {
            return Optional.empty();
        }
        String inode = readInode();
        if (differ(known.inode(), inode) || differ(known.member(), readMember())) {
            forget(known);
            return Optional.empty();
        }
        // A file that is missing is not forgotten, because it may come back with its volume.
        return inode.equals(known.inode()) ? Optional.of(known.problem()) : Optional.empty();
    }

    private synchronized void forget(Damage replaced) {
        if (replaced.equals(damage)) {
            damage = null;
            file.delete();
        }
    }

    /** Throws if the local member must not be asked for keys. */
    public void requireNone() throws EtcdException {
        Optional<String> problem = find();
        if (problem.isPresent()) {
            throw toException(problem.get());
        }
    }

    private static EtcdException toException(String problem) {
        return new EtcdException(EtcdException.Kind.DAMAGED, "This member's database is damaged: " + problem + ".");
    }

    private static boolean differ(String former, String current) {
        return !former.isEmpty() && !current.isEmpty() && !former.equals(current);
    }

    private String readInode() {
        return database.get()
                .map(path -> Fingerprint.of(path).attributes().get("ino"))
                .map(String::valueOf)
                .orElse("");
    }

    private String readMember() {
        return member.get().map(MemberId::hex).orElse("");
    }
}
