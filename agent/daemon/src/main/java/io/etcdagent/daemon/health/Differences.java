package io.etcdagent.daemon.health;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares the settings that should be equal on all hosts, as the agents have registered them. A difference is only a
 * warning, and any client of etcd can forge one.
 */
final class Differences {

    private static final Logger log = LoggerFactory.getLogger(Differences.class);

    private static final String CLIENT_AUTH = "client-cert-auth";
    private static final String QUOTA = "quota-backend-bytes";

    /** The timeout settings to compare, with etcd's defaults in milliseconds. */
    private static final Map<String, Long> TIMEOUTS = Map.of("heartbeat-interval", 100L, "election-timeout", 1000L);

    /** How each setting is named in a message, in the order of the message. */
    private static final List<Map.Entry<String, String>> NAMES = List.of(
            Map.entry("heartbeat-interval", "etcd's heartbeat-interval"),
            Map.entry("election-timeout", "etcd's election-timeout"),
            Map.entry(QUOTA, "etcd's quota-backend-bytes"),
            Map.entry(CLIENT_AUTH, "etcd's authentication of clients by certificate"),
            Map.entry(AgentView.GUARD, "The guard"),
            Map.entry(AgentView.BACKUP_INTERVAL, "The backup interval"));

    private final AgentRegistry registry;
    private final AtomicBoolean outdated = new AtomicBoolean(true);
    private volatile List<AgentView> agents = List.of();

    /** Reads the registry on the thread of the shared state, whenever it has changed. */
    Differences(AgentRegistry registry, SharedState etcd, Keys keys) {
        this.registry = registry;
        etcd.addListener(keys.agents(), () -> outdated.set(true));
        etcd.addListener(keys.agents(), etcd::pollNow);
        etcd.addPollTask(this::refresh);
    }

    /** Returns this host's settings for {@link AgentView#settings}. Those of etcd are left out if they are not certain. */
    public static Map<String, String> localSettings(
            Optional<LocalMember> member, boolean guarded, Backups.BackupConfig backups) {
        Map<String, String> values = new TreeMap<>();
        values.put(AgentView.GUARD, onOrOff(guarded));
        values.put(
                AgentView.BACKUP_INTERVAL,
                backups.interval()
                        .map(interval ->
                                interval.toString().substring("PT".length()).toLowerCase(Locale.ROOT))
                        .orElse("off"));
        if (backups.external()) {
            values.put(AgentView.EXTERNAL_BACKUPS, "on");
        }
        member.filter(local -> local.settings().isCertain()).ifPresent(local -> {
            EtcdSettings settings = local.settings();
            TIMEOUTS.forEach((name, fallback) ->
                    values.put(name, Long.toString(settings.number(name).orElse(fallback))));
            if (local.quota().isKnown()) {
                values.put(QUOTA, format(local.quota()));
            }
            values.put(CLIENT_AUTH, onOrOff(settings.isEnabled(CLIENT_AUTH) || settings.isSet("trusted-ca-file")));
        });
        values.values().removeIf(value -> !FieldRules.isId(value));
        return values;
    }

    private static String format(Quota quota) {
        return quota.limit().isPresent() ? Long.toString(quota.bytes()) : "off";
    }

    private static String onOrOff(boolean on) {
        return on ? "on" : "off";
    }

    private void refresh() {
        try {
            if (outdated.getAndSet(false)) {
                agents = registry.agents();
            }
        } catch (CoordinationException e) {
            outdated.set(true);
            log.debug("The agents are unknown: {}", e.getMessage());
        }
    }

    /** Returns the registered agents as last read. Does not block. */
    List<AgentView> agents() {
        return agents;
    }

    /** During NOSPACE, no agent can register a changed quota, so only the members' own answers count. */
    private static Optional<String> findValue(String setting, Member member, List<AgentView> agents, ClusterView view) {
        if (setting.equals(QUOTA) && !view.quotas().isEmpty()) {
            return Optional.ofNullable(view.quotas().get(member.id())).map(Differences::format);
        }
        return agents.stream()
                .filter(agent -> MemberId.parse(agent.memberId()).equals(member.id()))
                .findFirst()
                .flatMap(agent -> agent.setting(setting));
    }

    /** Returns the check if anything differs. */
    static Optional<CheckView> compare(List<AgentView> agents, ClusterView view) {
        List<String> sentences = new ArrayList<>();
        for (Map.Entry<String, String> setting : NAMES) {
            Map<String, Set<String>> hostsByValue = new TreeMap<>();
            for (Member member : view.allMembers()) {
                findValue(setting.getKey(), member, agents, view)
                        .ifPresent(value -> hostsByValue
                                .computeIfAbsent(value, key -> new TreeSet<>())
                                .add(NextStep.sanitizeName(member.hostName())));
            }
            if (hostsByValue.size() > 1) {
                sentences.add(setting.getValue() + " differs: "
                        + hostsByValue.entrySet().stream()
                                .map(entry -> entry.getKey() + " on " + String.join(", ", entry.getValue()))
                                .collect(Collectors.joining("; "))
                        + ".");
            }
        }
        return sentences.isEmpty()
                ? Optional.empty()
                : Optional.of(new CheckView(
                        DiagnosisId.DIFFERENCES.wireName(),
                        CheckState.WARNING,
                        String.join(" ", sentences),
                        (double) sentences.size(),
                        null,
                        "count",
                        "A host that was replaced or edited by hand loses such settings silently.",
                        List.of(NextStep.manual("Use the same settings on all hosts."))));
    }
}
