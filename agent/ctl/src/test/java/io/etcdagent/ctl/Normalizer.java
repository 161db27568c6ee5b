package io.etcdagent.ctl;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.ctl.terminal.Table;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Replaces the values in a transcript that differ between runs with fixed names or {@code <placeholders>}. */
final class Normalizer implements UnaryOperator<String> {

    private record Rule(Pattern pattern, String replacement) {}

    /** Matches a table that contains IDs or timestamps, or the member rows of a rollout. */
    private static final Pattern TABLE = Pattern.compile(
            "(?m)^(ID|NAME(?=  +(?:VERDICT|RAFT INDEX|AGENT))|MEMBER|FILE|LEASE)  .*\\n(\\S+  .*\\n)*|^(  [.>+x-]  .*\\n)+");

    private static final Pattern COLUMN_GAP = Pattern.compile(" {2,}");
    private static final Set<String> COUNTER_COLUMNS = Set.of("RAFT INDEX", "APPLIED", "REVISION");

    private final List<Rule> rules = new ArrayList<>();

    Normalizer(List<Node> nodes, Path directory, String hostname) {
        addNameRules(nodes, directory, hostname);
        addValueRules();
        addTimingRules();
    }

    private void addNameRules(List<Node> nodes, Path directory, String hostname) {
        addRule(Pattern.quote(directory.toString()) + "/\\d+\\.sock", "/run/etcd-agent/agent.sock");
        addLiteral(directory.toString(), "/tmp");
        addRule("\\S*/etcd-agents-[^/\\s]+/[^/\\s]+/etcd(?= |\\.\\n)", "/usr/bin/etcd");
        // Tests run etcd as a child process instead of a systemd unit.
        addRule("'?" + Pattern.quote("etcd (run by the agent)") + "'?", "etcd.service");
        for (Node node : nodes) {
            addLiteral(node.agent().dataDirectory().toString(), "/var/lib/etcd");
            addLiteral(node.agent().stateDirectory().toString(), "/var/lib/etcd-agent");
            addLiteral(node.agent().etcdLog().toString(), "/var/log/etcd.log");
            addLiteral(node.agent().socket().toString(), "/run/etcd-agent/agent.sock");
            addLiteral(node.agent().endpoint().getHost(), "10.0.0." + node.number());
            addLiteral(node.agent().name(), "etcd-" + node.number());
            addLiteral(node.memberId(), "<id-" + node.number() + ">");
        }
        addRule("(?<=\\b[oO]n |\\bIf |\\bHost |  )" + Pattern.quote(hostname) + "(?![\\w/-])", "<host>");
    }

    private void addValueRules() {
        addRule("(?m)^[\\d-]{10} \\(UTC\\)\\n", "");
        addRule("(?m)^[\\d:]{8} .{7}  .{8}  ", "<time>  <duration>  ");
        addRule("\\d{8}-\\d{6}-[0-9a-f]{8}", "<op-id>");
        addRule("\\d{4}-\\d\\d-\\d\\dT[\\d:.]+Z|\\d{8}T\\d{6}Z", "<time>");
        addRule("from \\d+ to \\d{10,}", "from <n> to <n>");
        addRule("\\b[0-9a-f]{64}\\b", "<sha256>");
        addRule("\\b[0-9a-f]{12,32}\\b", "<id>");
        addRule("(?<=  )3\\.\\d+\\.\\d+(?=  )", "<version>");
        addRule(
                "(?<=upgrade |Target version: |running etcd |run etcd |cluster version is )3\\.\\d+(\\.\\d+)?",
                "<version>");
        addRule("\\b\\d+(\\.\\d+)? (KiB|MiB|GiB|TiB)\\b|(?<=freed )nothing", "<size>");
        addRule("(?m)^ +\\d[\\dms.]*s(?=  )", "  <elapsed>");
        addRule("\\b(\\d+\\.\\ds|\\d+m\\d\\ds|\\d+(\\.\\d+)? (ms|s|min))\\b", "<duration>");
        addRule("(?m)(?<= by )(user \\d+|" + Pattern.quote(System.getProperty("user.name")) + ")(?= on |,|$)", "root");
        addRule("127\\.0\\.0\\.1:\\d{5}", "127.0.0.1:<port>");
        addRule("(?i)(\\b(?:pid|token|revision|index|term|entry|created at|latest:)|--rev) \\d+", "$1 <n>");
        addRule("(?m)^\\d+ writes?\\b", "<n> writes");
        addRule("(?<=FIRST KEY\\n) +\\d+", " ".repeat(20) + "<n>");
        addRule("([rR]evision\":|-r)\\d+", "$1<n>");
        addRule("\\(at least \\d+ entries\\)", "(at least <n> entries)");
        // The revision columns of keys and tables vary, because the agents also write to etcd.
        addRule("(?m)^ +\\d+ +\\d+(?= +\\d+ +[-?] )", "%10s  %10s".formatted("<n>", "<n>"));
        addRule("(?m)^ +\\d+(?=  (PUT|DELETE))", "%10s".formatted("<n>"));
        addRule("(quota: )\\S+ live, \\S+ old revisions, \\S+", "$1<n> live, <n> old revisions, <n>");
        addRule("(?m)(?<=  )/etcd-agent/.*$", "<agent-keys>");
        // The members in a database file are ordered by their IDs, which differ between runs.
        addRule("members: etcd-\\d(, etcd-\\d)+", "members: <members>");
        // The real names, by which members are sorted, are not in the order of their replacements.
        addRule("etcd-3( and | or )etcd-2\\b(?! \\()", "etcd-2$1etcd-3");
        addRule("etcd-\\d, etcd-\\d, etcd-\\d(?=: )", "etcd-1, etcd-2, etcd-3");
        addRule("(?<=online on |\\nOn )etcd-\\d, etcd-\\d and etcd-\\d", "etcd-1, etcd-2 and etcd-3");
        addRule("(?<=online on |\\nOn )etcd-2 and etcd-1", "etcd-1 and etcd-2");
        // Either of two equally healthy members may be chosen.
        addRule(
                "(move-leader .* to |leadership transferred to |snapshot of |matches that of )etcd-\\d( \\(<id-\\d>\\))?",
                "$1<member>");
        addRule("(?m)^(Last lines of the etcd log.*\\n)(  .*\\n)+", "$1  <etcd log>\n");
        addRule("(?m)^(  Log: +).*", "$1<etcd log>");
    }

    /**
     * Removes lines that depend on timing: retries within a phase, intermediate rollout states, and diagnostic hints
     * from warnings that etcd logs only on some runs.
     */
    private void addTimingRules() {
        // SSH carries standard output and standard error separately, so either may arrive first.
        addRule("(?m)^(The command failed .*\\n)(etcd-\\d was started and is healthy\\.\\n)", "$2$1");
        // Whether a health check has seen a brief fault, and whether a busy machine has stalled the agent.
        addRule("(?m)^Last incident: .*\\n(    .*\\n)*", "");
        addRule("(?m)^<time>  <duration>  pause: .*\\n(    .*\\n)*", "");
        addRule(
                "(?m)^  (not ready yet:|etcd: |waiting for (?!the restart lock)|retrying:|received |staged |the member is healthy;).*\\n",
                "");
        addRule("(?m)^  > etcd-.*\\n", "");
        // Whether the agent has measured a new cluster before its first write, which it needs to tell the age of that.
        addRule("(?<=never compacted), in about <duration>", "");
        addRule("(\\(reported by [^,]+), [^)]+ ago\\)", "$1, <age> ago)");
    }

    private void addRule(String regex, String replacement) {
        rules.add(new Rule(Pattern.compile(regex), replacement));
    }

    private void addLiteral(String text, String replacement) {
        addRule(Pattern.quote(text) + "(?![0-9])", Matcher.quoteReplacement(replacement));
    }

    @Override
    public String apply(String transcript) {
        String text = transcript;
        for (Rule rule : rules) {
            text = rule.pattern().matcher(text).replaceAll(rule.replacement());
        }
        return TABLE.matcher(text).replaceAll(table -> Matcher.quoteReplacement(realign(table.group())));
    }

    /** Realigns a table, whose column widths depend on the replaced values, and masks its counter columns. */
    private static String realign(String text) {
        String indent = text.startsWith(" ") ? "  " : "";
        List<String[]> rows = text.lines()
                .map(line -> COLUMN_GAP.split(line.strip(), -1))
                .collect(Collectors.toCollection(ArrayList::new));
        String[] headings = rows.get(0);
        int name = List.of(headings).indexOf("NAME");
        if (name >= 0 && Stream.of("VERDICT", "RAFT INDEX", "GUARD").anyMatch(List.of(headings)::contains)) {
            rows.subList(1, rows.size()).sort(Comparator.comparing(row -> row[name]));
        }
        Table table = new Table();
        for (String[] row : rows) {
            for (int i = 0; i < Math.min(row.length, headings.length); i++) {
                if (COUNTER_COLUMNS.contains(headings[i]) && row[i].matches("\\d+")) {
                    row[i] = "<n>";
                }
            }
            table.addRow((Object[]) row);
        }
        return table.wrappableLines().stream().map(line -> indent + line + "\n").collect(Collectors.joining());
    }
}
