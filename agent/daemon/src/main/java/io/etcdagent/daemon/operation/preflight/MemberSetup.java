package io.etcdagent.daemon.operation.preflight;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.datadir.Sha256;
import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What a member runs with: its settings and environment, its unit and binary or its manifest, and the files that the settings name. It
 * is the content of {@code last-good.json}, and has no secrets: a value that could be one is only a salted digest.
 *
 * @param etcdVersion empty if etcd did not respond
 * @param parts by a name that stays the same while the part changes
 */
@Json
public record MemberSetup(String salt, String etcdVersion, Map<String, Part> parts) {

    private static final long MAX_HASHED_BYTES = 1 << 20;
    private static final int DIGEST_BYTES = 8;

    private static final Pattern DIRECTIVE = Pattern.compile("(?m)^\\h*([A-Z][A-Za-z]{2,39})\\h*=(?!=)(.*)");

    /**
     * One setting, variable or file.
     *
     * @param item the key of a {@link ConfigItem}
     * @param origin where an operator finds it: a setting with its source, or a path
     * @param state a setting's value unless that may be secret, or a file's owner and mode; otherwise empty
     * @param digest of the value or the content; empty for a directory
     * @param expiry of a certificate or a CA file, in seconds since the epoch; null if there is none or it is unknown
     * @param directives of a unit file, the digest of each directive by name; null if they are unknown
     */
    @Json
    public record Part(
            String item,
            String origin,
            String state,
            String digest,
            @Nullable Long expiry,
            @Nullable Map<String, String> directives) {

        private boolean isSameAs(Part other) {
            return state.equals(other.state) && digest.equals(other.digest);
        }
    }

    /**
     * A difference between two setups.
     *
     * @param description a sentence with the old and the new value, as far as they can be shown
     * @param undo an instruction in lowercase, unless it takes the former content
     */
    public record Change(ConfigItem item, String description, Optional<String> undo) {
        /** How many changes are described. More would not fit on a screen. */
        private static final int MAX_DESCRIBED = 4;

        private Change(ConfigItem item, String description) {
            this(item, description, Optional.empty());
        }

        /** Returns a sentence for each of the first changes, and one that counts the others. */
        public static List<String> describe(List<Change> changes) {
            List<String> all =
                    changes.stream().map(Change::description).distinct().toList();
            List<String> details = new ArrayList<>(all.subList(0, Math.min(all.size(), MAX_DESCRIBED)));
            if (all.size() > MAX_DESCRIBED) {
                int omitted = all.size() - MAX_DESCRIBED;
                details.add(omitted == 1 ? "There is 1 more change." : "There are " + omitted + " more changes.");
            }
            return details;
        }
    }

    public static StateFile<MemberSetup> lastGoodFile(Path stateDirectory) {
        return new StateFile<>(stateDirectory.resolve("last-good.json"), StoredFormat.LAST_GOOD, MemberSetup.class);
    }

    /**
     * Reads the setup. Blocks on the files.
     *
     * @param settings those of the running etcd, or else of its next start
     */
    public static MemberSetup read(NextStart nextStart, EtcdSettings settings, String etcdVersion, String salt) {
        MemberSetup setup = new MemberSetup(salt, etcdVersion, new TreeMap<>());
        Stream.concat(settings.names().stream(), nextStart.settings().names().stream())
                .distinct()
                // A joined member may run with other bootstrap settings than its unit has.
                .forEach(name -> setup.addSetting(
                        name, EtcdSettings.isBootstrapSetting(name) ? nextStart.settings() : settings));
        nextStart.command().environment().forEach((name, value) -> {
            if (!name.startsWith("ETCD")) {
                setup.add(name, new ConfigItem(ConfigItem.Kind.ENVIRONMENT, name), value.source(), "", value.value());
            }
        });
        for (Path file : nextStart.sources().unitFiles()) {
            setup.addFile(ConfigItem.UNIT.key() + file, ConfigItem.UNIT, file);
        }
        NextStart.Pod pod = nextStart.sources().pod().orElse(null);
        if (pod == null) {
            setup.addFile(ConfigItem.BINARY.key(), ConfigItem.BINARY, nextStart.program());
        } else {
            setup.add(
                    ConfigItem.MANIFEST.key(),
                    ConfigItem.MANIFEST,
                    pod.manifest().toString(),
                    "",
                    pod.text());
            setup.add(
                    ConfigItem.IMAGE.key(),
                    ConfigItem.IMAGE,
                    "The image in " + pod.manifest(),
                    quote(pod.image()),
                    pod.image());
        }
        return setup;
    }

    private void addSetting(String name, EtcdSettings settings) {
        if (!settings.isSet(name)) {
            return;
        }
        SourcedValue<String> setting = settings.get(name).orElseThrow();
        boolean printable = EtcdSettings.isPrintable(name);
        ConfigItem item = ConfigItem.setting(name);
        add(item.key(), item, setting.source(), printable ? quote(setting.value()) : "", setting.value());
        if (printable && EtcdSettings.isPath(name)) {
            ConfigItem file = ConfigItem.fileOf(name);
            Path path = settings.path(name).orElseThrow().value();
            // Whether there is data is a question of its own.
            if (name.endsWith("-file") || Files.isDirectory(path)) {
                addFile(file.key(), file, path);
            }
        }
    }

    private static String quote(String value) {
        return '"' + Redaction.redactValue(value) + '"';
    }

    private void add(String name, ConfigItem item, String origin, String state, String value) {
        if (item.isValid()) {
            parts.put(
                    name,
                    new Part(item.key(), origin, state, digest(value.getBytes(StandardCharsets.UTF_8)), null, null));
        }
    }

    private void addFile(String name, ConfigItem item, Path file) {
        String state;
        String digest = "";
        Long expiry = null;
        Map<String, String> directives = null;
        try {
            Map<String, Object> attributes = Files.readAttributes(file, "unix:uid,gid,mode,size,lastModifiedTime");
            long size = (Long) attributes.getOrDefault("size", 0L);
            state = String.format(
                    "owned by %s:%s with mode %04o",
                    attributes.get("uid"), attributes.get("gid"), (Integer) attributes.getOrDefault("mode", 0) & 07777);
            if (Files.isRegularFile(file)) {
                state = size == 0 ? "empty" : Files.isReadable(file) ? state : "unreadable, " + state;
                // A package keeps the time of a binary when it is installed again.
                digest = digest(
                        size <= MAX_HASHED_BYTES && Files.isReadable(file)
                                ? SafeFiles.readAllBytes(file)
                                : (size + " " + attributes.get("lastModifiedTime")).getBytes(StandardCharsets.UTF_8));
                if (item.isOfUnit() && size <= MAX_HASHED_BYTES && Files.isReadable(file)) {
                    directives = digestDirectives(new String(SafeFiles.readAllBytes(file), StandardCharsets.UTF_8));
                }
                if (item.isCertificate() && size <= MAX_HASHED_BYTES) {
                    expiry = CertificateFile.read(file)
                            .expiry()
                            .map(Instant::getEpochSecond)
                            .orElse(null);
                }
            }
        } catch (IOException e) {
            state = e instanceof NoSuchFileException ? "missing" : "unreadable";
        }
        parts.put(name, new Part(item.key(), file.toString(), state, digest, expiry, directives));
    }

    /** Returns the digest of each directive's values in a unit file (systemd.syntax(7)). */
    private Map<String, String> digestDirectives(String unitFile) {
        String joined = unitFile.replaceAll("(?m)^\\h*[#;].*\\R?", "").replaceAll("\\\\\\h*\\R", " ");
        Map<String, String> directives = new TreeMap<>();
        DIRECTIVE
                .matcher(joined)
                .results()
                .forEach(line -> directives.merge(line.group(1), line.group(2).strip() + "\n", String::concat));
        directives.replaceAll((name, values) -> digest(values.getBytes(StandardCharsets.UTF_8)));
        return directives;
    }

    private String digest(byte[] content) {
        MessageDigest digest = Sha256.newDigest();
        digest.update(salt.getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().formatHex(digest.digest(content), 0, DIGEST_BYTES);
    }

    /** Returns whether this setup has the given file as etcd's binary. */
    public boolean hasProgram(Path program) {
        Part part = parts.get(ConfigItem.BINARY.key());
        return part != null && part.origin().equals(program.toString());
    }

    /** Returns whether etcd works with the same settings in a later setup. It ignores the bootstrap settings. */
    public boolean hasSameSettings(MemberSetup later) {
        return findChanges(later).stream()
                .map(Change::item)
                .noneMatch(item -> item.kind() == ConfigItem.Kind.SETTING
                        && !EtcdSettings.isBootstrapSetting(EtcdSettings.flag(item.variable())));
    }

    /** Returns settings that consist of one printable setting, as far as its value was saved. */
    public EtcdSettings recall(String name) {
        Part part = parts.get(ConfigItem.setting(name).key());
        return EtcdSettings.of(
                part == null ? Map.of() : Map.of(name, part.state().replace("\"", "")), "", Path.of("/"));
    }

    /**
     * Returns whether a file that a later setup has replaced has since expired or been deleted. Blocks on the files.
     */
    public boolean hasObsoleteFile(MemberSetup later, Instant now) {
        for (Part before : parts.values()) {
            Part after = later.parts.get(before.item());
            if (ConfigItem.parse(before.item()).namingSetting().isEmpty()
                    || before.digest().isEmpty()) {
                continue;
            }
            Long expiry = before.expiry();
            boolean replaced = after == null || !after.digest().equals(before.digest());
            boolean moved = after == null || !after.origin().equals(before.origin());
            if ((replaced && expiry != null && expiry < now.getEpochSecond())
                    || (moved && Files.notExists(Path.of(before.origin())))) {
                return true;
            }
        }
        return false;
    }

    /** Returns this setup with the certificates and keys of a later one, which a running etcd has picked up. */
    public MemberSetup withReloadedFilesOf(MemberSetup later) {
        Map<String, Part> merged = new TreeMap<>(parts);
        merged.replaceAll((name, part) ->
                ConfigItem.parse(part.item()).isReloaded() ? later.parts.getOrDefault(name, part) : part);
        return new MemberSetup(salt, etcdVersion, merged);
    }

    /** Returns what differs in a later setup. A change is left out if another one accounts for it. */
    public List<Change> findChanges(MemberSetup later) {
        Set<String> names = new TreeSet<>(parts.keySet());
        names.addAll(later.parts.keySet());
        names.removeIf(name -> parts.containsKey(name)
                && later.parts.containsKey(name)
                && parts.get(name).isSameAs(later.parts.get(name)));
        List<Change> changes = new ArrayList<>();
        for (String name : names) {
            Part before = parts.get(name);
            Part after = later.parts.get(name);
            ConfigItem item =
                    ConfigItem.parse(Objects.requireNonNullElse(after, before).item());
            Optional<ConfigItem> setting = item.namingSetting();
            if (setting.isPresent()) {
                if (before != null
                        && after != null
                        && !names.contains(setting.get().key())) {
                    changes.add(new Change(item, describeFile(before, after), describeUndo(before, after)));
                }
            } else if (item.equals(ConfigItem.BINARY)) {
                Optional<String> undo = describeUndo(before, after).filter(ignored -> before != null);
                String version = undo.isPresent() ? "" : " The member last worked with etcd " + etcdVersion + ".";
                changes.add(new Change(item, describeFile(before, after) + version, undo));
            } else if (item.equals(ConfigItem.UNIT)) {
                // One directive can account for many settings, so it comes first.
                changes.addAll(0, compareUnitFile(before, after));
            } else if (item.equals(ConfigItem.MANIFEST)) {
                changes.add(new Change(item, describeFile(before, after)));
            } else {
                changes.add(new Change(item, describeSetting(before, after)));
            }
        }
        // A pod's settings and its image are parts of its manifest.
        if (changes.stream()
                        .filter(change -> change.item().namingSetting().isEmpty())
                        .count()
                > 1) {
            changes.removeIf(change -> change.item().equals(ConfigItem.MANIFEST));
        }
        return changes;
    }

    /** Returns a change for each directive that differs, or else one for the whole file. */
    private static List<Change> compareUnitFile(@Nullable Part before, @Nullable Part after) {
        Map<String, String> former = before == null ? Map.of() : before.directives();
        Map<String, String> current = after == null ? Map.of() : after.directives();
        String file = describeFile(before, after);
        if (former == null || current == null || former.equals(current)) {
            return List.of(new Change(ConfigItem.UNIT, file));
        }
        Set<String> names = new TreeSet<>(former.keySet());
        names.addAll(current.keySet());
        names.removeIf(name -> Objects.equals(former.get(name), current.get(name)));
        List<ConfigItem> items = names.stream().map(ConfigItem::directive).toList();
        String description = file + " That changes " + ConfigItem.describe(items) + ".";
        return items.stream()
                .map(item -> new Change(item, description, describeUndo(before, after)))
                .toList();
    }

    /** Says how to undo the addition of a file, or a change of only its owner or mode. */
    private static Optional<String> describeUndo(@Nullable Part before, @Nullable Part after) {
        if (before == null || after == null) {
            return Optional.ofNullable(after).map(added -> "remove " + added.origin());
        }
        return before.origin().equals(after.origin())
                        && !before.digest().isEmpty()
                        && before.digest().equals(after.digest())
                ? Optional.of("restore the owner and permissions of " + before.origin() + " (" + before.state() + ")")
                : Optional.empty();
    }

    private static String describeSetting(@Nullable Part before, @Nullable Part after) {
        if (after == null) {
            Part removed = Objects.requireNonNull(before);
            return removed.origin() + " was removed"
                    + (removed.state().isEmpty() ? "." : ", and was " + removed.state() + ".");
        }
        if (after.state().isEmpty()) {
            return after.origin() + (before == null ? " was added." : " has another value.");
        }
        return after.origin() + " is " + after.state() + ", and was " + (before == null ? "not set" : before.state())
                + ".";
    }

    private static String describeFile(@Nullable Part before, @Nullable Part after) {
        if (before == null || after == null) {
            return Objects.requireNonNullElse(after, before).origin()
                    + (before == null ? " was added." : " was removed.");
        }
        if (!before.origin().equals(after.origin())) {
            return after.origin() + " has taken the place of " + before.origin() + ".";
        }
        return after.origin()
                + (after.state().equals(before.state())
                        ? " has other content."
                        : " is " + after.state() + ", and was "
                                + (after.state().contains("mode")
                                                || !before.state().contains("mode")
                                        ? before.state()
                                        : "intact")
                                + ".");
    }
}
