package io.etcdagent.daemon.backup;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.BackupsView.BackupReason;
import io.etcdagent.protocol.BackupsView.BackupView;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Remembers what the files of this host's backups do not say: why each was taken, and what has been done with it. A backup
 * is usable without its note. One thread may update the notes, and any may read them.
 */
public final class BackupNotes {

    /** See {@link BackupView}. A backup that has no reason was not verified by this agent. */
    @Json
    public record Note(
            String file,
            @Nullable BackupReason reason,
            @Nullable String beforeUpgradeTo,
            boolean copied,
            boolean rehearsed) {}

    /** The content of {@code backups.json}. */
    @Json
    public record Saved(List<Note> notes) {}

    private final StateFile<Saved> file;
    private volatile List<Note> notes;

    /** Loads the notes. */
    public BackupNotes(Path stateDirectory) {
        this.file = new StateFile<>(stateDirectory.resolve("backups.json"), StoredFormat.BACKUP_NOTES, Saved.class);
        this.notes = file.read(Saved::notes).orElse(List.of());
    }

    /**
     * Notes a new backup, and forgets those that are gone. They are not forgotten sooner, since their volume may come back.
     *
     * @param present all backups, with the new one
     */
    void add(Backup backup, BackupReason reason, @Nullable String beforeUpgradeTo, List<Backup> present) {
        Note note = new Note(keyOf(backup), reason, beforeUpgradeTo, false, false);
        save(present.stream()
                .map(other -> keyOf(other).equals(note.file()) ? note : find(other))
                .distinct()
                .toList());
    }

    /** Notes that the hooks have copied the given backups. They ignore those with a mark. */
    void setCopied(List<Backup> backups) {
        update(
                backups.stream().filter(backup -> backup.mark() == BackupName.Mark.NONE),
                note -> new Note(note.file(), note.reason(), note.beforeUpgradeTo(), true, note.rehearsed()));
    }

    void setRehearsed(Backup backup) {
        update(
                Stream.of(backup),
                note -> new Note(note.file(), note.reason(), note.beforeUpgradeTo(), note.copied(), true));
    }

    BackupView describe(Backup backup) {
        Note note = find(backup);
        boolean unmarked = backup.mark() == BackupName.Mark.NONE;
        return new BackupView(
                backup.name(),
                backup.startedAt().toString(),
                backup.revision(),
                backup.bytes(),
                backup.corrupt(),
                note.reason(),
                note.beforeUpgradeTo(),
                (unmarked && note.reason() == null) ? null : unmarked,
                note.copied(),
                note.rehearsed());
    }

    private Note find(Backup backup) {
        String key = keyOf(backup);
        return notes.stream()
                .filter(note -> note.file().equals(key))
                .findFirst()
                .orElse(new Note(key, null, null, false, false));
    }

    /** Leaves out the mark, which a backup can get later. */
    private static String keyOf(Backup backup) {
        return new BackupName(backup.startedAt(), backup.revision(), BackupName.Mark.NONE).format();
    }

    private void update(Stream<Backup> backups, UnaryOperator<Note> change) {
        Map<String, Note> byFile = new LinkedHashMap<>();
        notes.forEach(note -> byFile.put(note.file(), note));
        backups.map(this::find).map(change).forEach(note -> byFile.put(note.file(), note));
        save(List.copyOf(byFile.values()));
    }

    private void save(List<Note> updated) {
        if (!updated.equals(notes)) {
            notes = updated;
            file.write(new Saved(updated), "After a restart, the list of backups will say less about them.");
        }
    }
}
