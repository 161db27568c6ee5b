package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the invalid values under the agents' prefix, including those that are only read on demand. A key is checked
 * again whenever it changes.
 */
public final class InvalidValueScanner {

    /** Reads an entry in the same way as the component that uses it. */
    @FunctionalInterface
    public interface Reader {
        void read(KeyValue entry) throws UnsupportedFormatException;
    }

    /**
     * A part of the key space.
     *
     * @param key a single key, or a prefix if it ends with a slash
     */
    public record Section(String key, Reader reader) {

        private boolean isPrefix() {
            return key.endsWith("/");
        }
    }

    /**
     * An invalid key or prefix.
     *
     * @param name the part of the key after the section, {@linkplain KeyValue#escape escaped}, or empty for the whole
     *     section
     * @param possiblyNewer whether a newer agent may have written the value
     */
    private record Finding(Section section, Optional<String> name, String reason, boolean possiblyNewer) {

        private Etcdctl removalCommand(Etcdctl etcdctl, List<String> keptKeys) {
            if (name.isEmpty()) {
                return keptKeys.isEmpty()
                        ? etcdctl.with("del", "--prefix", section.key())
                        : transaction(etcdctl, deleteAllExcept(keptKeys));
            }
            if (!name.get().contains("\\")) {
                return etcdctl.with("del", section.key() + name.get());
            }
            return transaction(etcdctl, List.of("del \"" + KeyValue.escape(section.key()) + name.get() + "\""));
        }

        /** Returns the requests that delete the ranges between the given keys, which must be sorted. */
        private List<String> deleteAllExcept(List<String> keptKeys) {
            List<String> requests = new ArrayList<>();
            String prefix = KeyValue.escape(section.key());
            String from = prefix;
            for (String key : keptKeys) {
                requests.add("del \"" + from + "\" \"" + KeyValue.escape(key) + "\"");
                from = KeyValue.escape(key + '\0');
            }
            // The prefix ends with '/', so the range end is the next ASCII character, '0'.
            requests.add("del \"" + from + "\" \"" + prefix.substring(0, prefix.length() - 1) + "0\"");
            return requests;
        }

        /** Builds an {@code etcdctl txn} command. Unlike command-line arguments, its input can encode a NUL byte. */
        private static Etcdctl transaction(Etcdctl etcdctl, List<String> requests) {
            // An empty line ends each of the three parts: the comparisons, and the requests for success and failure.
            return etcdctl.with("txn")
                    .withInput(Stream.of(List.of(""), requests, List.of("", ""))
                            .flatMap(List::stream)
                            .toList());
        }
    }

    /** The first step to suggest for a value that a newer agent may have written. */
    public static final NextStep COMPARE_VERSIONS =
            NextStep.here("Upgrade this agent if another one is newer. To list their versions", Show.MEMBERS);

    private static final Logger log = LoggerFactory.getLogger(InvalidValueScanner.class);

    /** The most invalid keys reported per section. The others are reported once these have been removed. */
    private static final int MAX_FINDINGS_PER_SECTION = 10;

    private final EtcdFailover etcd;
    private final Keys keys;
    private final List<Section> sections;
    private final Duration callTimeout;
    private final Set<String> changedSections = ConcurrentHashMap.newKeySet();
    private final Map<String, List<Finding>> findings = new ConcurrentSkipListMap<>();

    /** Creates an instance that is notified of changes by the watch of {@code sharedState}. */
    public InvalidValueScanner(
            EtcdFailover etcd, SharedState sharedState, Keys keys, List<Section> sections, Duration callTimeout) {
        this.etcd = etcd;
        this.keys = keys;
        this.sections = List.copyOf(sections);
        this.callTimeout = callTimeout;
        for (Section section : sections) {
            changedSections.add(section.key());
            sharedState.addListener(section.key(), () -> changedSections.add(section.key()));
        }
    }

    /**
     * Describes each invalid value, with the command that removes it. Does not block.
     *
     * @param etcdctl the etcdctl command, with the settings that it needs to reach the cluster
     * @param essentialKeys the keys to keep when a prefix is too large to be read and must be cleared
     */
    public List<Notice> describe(Etcdctl etcdctl, Set<String> essentialKeys, Spelling spelling) {
        return findings.values().stream()
                .flatMap(List::stream)
                .map(finding -> {
                    Notice notice = Notice.of(finding.reason() + ".");
                    return (finding.possiblyNewer() ? notice.withNext(COMPARE_VERSIONS) : notice)
                            .withNext(spelling.spell(removalStep(finding, etcdctl, essentialKeys)));
                })
                .toList();
    }

    private Step removalStep(Finding finding, Etcdctl etcdctl, Set<String> essentialKeys) {
        List<String> keptKeys = essentialKeys.stream()
                .filter(key -> key.startsWith(finding.section().key()))
                .sorted()
                .toList();
        Etcdctl command = finding.removalCommand(etcdctl, keptKeys);
        if (finding.section().key().equals(keys.disruption())) {
            return Step.here("If no member is down for maintenance, remove the invalid disruption record", command)
                    .optional();
        }
        if (finding.possiblyNewer()) {
            return Step.here("If no agent is newer than this one, remove the invalid key", command)
                    .optional();
        }
        if (finding.name().isPresent()) {
            return Step.here("To remove the invalid key", command);
        }
        return Step.here(
                keptKeys.isEmpty() ? "To remove all keys under the prefix" : "To remove the keys that no agent needs",
                command);
    }

    /** Checks the sections that have changed. Stops at the first failed read, which the next call retries. */
    public void checkChanges() {
        for (Section section : sections) {
            if (!changedSections.remove(section.key())) {
                continue;
            }
            try {
                List<Finding> current = check(section);
                List<Finding> previous = findings.put(section.key(), current);
                if (!current.isEmpty() && (previous == null || previous.isEmpty())) {
                    log.warn(
                            "{}. {}",
                            current.get(0).reason(),
                            NextStep.here("See", Show.CAUSE).text());
                }
            } catch (EtcdException e) {
                changedSections.add(section.key());
                log.debug("Cannot check {}: {}", section.key(), e.getMessage());
                return;
            }
        }
    }

    private List<Finding> check(Section section) throws EtcdException {
        List<KeyValue> entries;
        try {
            entries = section.isPrefix()
                    ? etcd.list(section.key(), callTimeout)
                    : etcd.get(section.key(), callTimeout).stream().toList();
        } catch (EtcdException e) {
            if (e.kind() != EtcdException.Kind.TOO_LARGE) {
                throw e;
            }
            return List.of(new Finding(section, Optional.empty(), e.getMessage(), false));
        }
        List<Finding> invalid = new ArrayList<>();
        for (KeyValue entry : entries) {
            try {
                section.reader().read(entry);
            } catch (UnsupportedFormatException e) {
                String name = entry.key().substring(section.key().length());
                invalid.add(new Finding(section, Optional.of(name), e.getMessage(), e.isPossiblyNewer()));
            }
        }
        return invalid.stream().limit(MAX_FINDINGS_PER_SECTION).toList();
    }
}
