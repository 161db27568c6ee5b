package io.etcdagent.protocol;

import java.util.List;
import java.util.Optional;

/**
 * Where a {@link Step} is to be taken. The client derives {@code --host} from it.
 *
 * @param hosts the names of hosts or of their members. See {@link Kind} for the kinds that have any
 */
public record Place(Kind kind, List<String> hosts) {

    public static final Place HERE = new Place(Kind.HERE, List.of());
    public static final Place OTHER_HOSTS = new Place(Kind.OTHER_HOSTS, List.of());
    public static final Place EVERY_HOST = new Place(Kind.EVERY_HOST, List.of());
    public static final Place HEALTHY_HOST = new Place(Kind.HEALTHY_HOST, List.of());
    public static final Place NEW_HOST = new Place(Kind.NEW_HOST, List.of());
    public static final Place OPERATOR_CHOOSES = new Place(Kind.OPERATOR_CHOOSES, List.of());
    public static final Place WHOLE_CLUSTER = new Place(Kind.WHOLE_CLUSTER, List.of());
    public static final Place HOST_LIST = new Place(Kind.HOST_LIST, List.of());

    /** The ways to select hosts. */
    public enum Kind implements WireEnum {
        /** The host of the agent that suggests the step. */
        HERE,
        /** Each of the named hosts. */
        NAMED,
        /** Each host of the cluster except that of the agent. */
        OTHER_HOSTS,
        /** Each host of the cluster, one after the other. */
        EVERY_HOST,
        /** Any one host whose member is healthy. */
        HEALTHY_HOST,
        /** A host that is not a member yet. */
        NEW_HOST,
        /** A host that the agent cannot name. The step's purpose says how to recognize it. */
        OPERATOR_CHOOSES,
        /**
         * All hosts in one command, if the client has a list. Otherwise the named host, or else that of the agent. A
         * rebuild with a list takes the newest data, so this is wrong for a step that keeps one member's data.
         */
        WHOLE_CLUSTER,
        /** All hosts in one command, which is not safe without a list. Any named hosts are the list for a client without one. */
        HOST_LIST
    }

    public Place {
        hosts = List.copyOf(hosts);
    }

    public static Place named(String host) {
        return named(List.of(host));
    }

    /** Returns each of the given hosts, or all other hosts if the list is empty. */
    public static Place named(List<String> hosts) {
        return hosts.isEmpty() ? OTHER_HOSTS : new Place(Kind.NAMED, hosts);
    }

    /** Returns the whole cluster for a client with a list, and the given host for any other. */
    public static Place wholeClusterOr(String host) {
        return new Place(Kind.WHOLE_CLUSTER, List.of(host));
    }

    public static Place hostList(List<String> hosts) {
        return new Place(Kind.HOST_LIST, hosts);
    }

    public boolean isHere() {
        return kind == Kind.HERE;
    }

    /** Returns the words that follow "run on", or empty if the command is to be run where it was printed. */
    public Optional<String> describe() {
        return switch (kind) {
            case HERE, HOST_LIST -> Optional.empty();
            case NAMED, WHOLE_CLUSTER -> hosts.isEmpty() ? Optional.empty() : Optional.of(joinNames(hosts));
            case OTHER_HOSTS -> Optional.of("each of the other hosts");
            case EVERY_HOST -> Optional.of("each host in turn");
            case HEALTHY_HOST -> Optional.of("any host with a healthy member");
            case NEW_HOST -> Optional.of("the new host");
            case OPERATOR_CHOOSES -> Optional.of("its host");
        };
    }

    /** Returns at least one name as prose, such as "e1, e2 and e3", without unsafe characters. */
    public static String joinNames(List<String> hosts) {
        return joinWords(hosts.stream().map(NextStep::sanitizeName).toList());
    }

    /** Like {@link #joinNames}, for text that is already safe. */
    public static String joinWords(List<String> names) {
        int last = names.size() - 1;
        return last == 0 ? names.get(0) : String.join(", ", names.subList(0, last)) + " and " + names.get(last);
    }
}
