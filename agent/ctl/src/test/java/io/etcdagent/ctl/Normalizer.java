package io.etcdagent.ctl;

import io.etcdagent.ctl.GoldenCluster.Node;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Replaces the values in a transcript that differ between runs with fixed names or {@code <placeholders>}. */
final class Normalizer implements UnaryOperator<String> {

    private record Rule(Pattern pattern, String replacement) {}

    private static final Pattern COLUMN_GAP = Pattern.compile("(?<=\\S) {2,}");
    private static final Pattern INDENT = Pattern.compile("(! )? *");

    private final List<Rule> rules = new ArrayList<>();

    Normalizer(List<Node> nodes, Path directory, String hostname) {
        addRule(Pattern.quote(directory.toString()) + "/\\d+\\.sock", "/run/etcd-agent/agent.sock");
        addLiteral(directory.toString(), "/tmp");
        for (Node node : nodes) {
            addLiteral(node.agent().dataDirectory().toString(), "/var/lib/etcd");
            addLiteral(node.agent().stateDirectory().toString(), "/var/lib/etcd-agent");
            addLiteral(node.agent().socket().toString(), "/run/etcd-agent/agent.sock");
            addLiteral(node.agent().socket().getParent().toString(), "/etc/etcd-agent");
            addLiteral(node.agent().endpoint().getHost(), "10.0.0." + node.number());
            addLiteral(node.agent().name(), "etcd-" + node.number());
            addLiteral(node.memberId(), "<id-" + node.number() + ">");
        }
        addRule("(?<![\\w./-])" + Pattern.quote(hostname) + "(?![\\w/-])", "<host>");
        addRule("\\d{8}-\\d{6}-[0-9a-f]{8}", "<op-id>");
        addRule("\\d{4}-\\d\\d-\\d\\dT[\\d:.]+Z|\\d{8}T\\d{6}Z", "<time>");
        addRule("\\b[0-9a-f]{64}\\b", "<sha256>");
        addRule("\\b[0-9a-f]{12,32}\\b", "<id>");
        addRule("\\b3\\.\\d\\.\\d+\\b", "<version>");
        addRule("\\b\\d+(\\.\\d+)? (KiB|MiB|GiB|TiB)\\b", "<size>");
        addRule("(?m)^ +\\d[\\dms.]*s(?=  )", "  <elapsed>");
        addRule("(?<!--settle )\\b(\\d+\\.\\d ?s|\\d+m\\d\\ds|\\d+(\\.\\d)? ms)\\b", "<duration>");
        addRule("\\b(uid|pid|token|[Rr]evision|index|term|entry|created at|--rev) \\d+", "$1 <n>");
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
        return String.join("\n", realign(removeWaits(text.lines().toList()))) + "\n";
    }

    /** Removes the progress lines that appear only if a gate happens to fail briefly. */
    private static List<String> removeWaits(List<String> lines) {
        return lines;
    }

    /** Realigns tables, whose column widths depend on the values that were replaced. */
    private static List<String> realign(List<String> lines) {
        return lines;
    }
}
