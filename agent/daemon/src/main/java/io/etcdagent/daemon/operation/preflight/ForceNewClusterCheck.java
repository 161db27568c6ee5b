package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** Looks for force-new-cluster in etcd's settings and, where those are unknown, in the text that produces them. */
public final class ForceNewClusterCheck {

    public static final String SETTING = "force-new-cluster";
    private static final int MAX_FILE_BYTES = 64 << 10;

    private static final Pattern ENABLED = Pattern.compile(
            "(?i)(?:-force-new-cluster(?:=[\"']?(?:true|1|t))?|ETCD_FORCE_NEW_CLUSTER=[\"']?(?:true|1|t))(?![\\w=-])");

    private static final Pattern COMMENT_OR_MESSAGE =
            Pattern.compile("(?m)(?<!\\S)#.*|^;.*|\\b(?:echo|printf) [^;\\n]*");

    /** Matches the shell code that may not run: if, case, functions, AND-OR lists and alternative values. */
    private static final Pattern BRANCH = Pattern.compile("(?s:\\bif .*?(?:\\bfi\\b|\\z)|\\bcase .*?(?:\\besac\\b|\\z)"
            + "|\\(\\)\\s*\\{.*?(?:[\\s;]}|\\z))|(?=&&|\\|\\|)(?<!cd \\S{1,200} ).*|\\$\\{\\w+:?\\+[^}]*");

    /** Matches the rest of a nested branch, and a variable that only names the flag for use in a branch. */
    private static final Pattern BRANCH_REMAINDER = Pattern.compile("(?m)^[ \\t].*|^\\w+=[\"']?-\\S+$");

    private ForceNewClusterCheck() {}

    public static List<PreflightFinding> check(NextStart nextStart) {
        if (nextStart.settings().isEnabled(SETTING)) {
            return List.of(
                    proven(nextStart.settings().get(SETTING).orElseThrow().source() + " is set")
                            .concerning(List.of(SETTING)));
        }
        List<PreflightFinding> findings = new ArrayList<>();
        nextStart
                .sources()
                .wrapper()
                .flatMap(wrapper -> scan(nextStart.unit(), String.join(" ", wrapper.argv())))
                .ifPresent(findings::add);
        nextStart
                .wrapperScripts()
                .forEach(file -> scan(file.toString(), read(file)).ifPresent(findings::add));
        if (nextStart.reloadNeeded()) {
            // A reboot loads these files.
            nextStart.sources().unitFiles().stream()
                    .filter(file -> ENABLED.matcher(read(file)).find())
                    .forEach(file -> findings.add(possible(file + " contains")));
        }
        if (!nextStart.isComplete()
                && nextStart
                        .runningSettings()
                        .filter(running -> running.isEnabled(SETTING))
                        .isPresent()) {
            findings.add(possible("etcd is running with"));
        }
        return findings;
    }

    /** Looks for the flag in a script. Only code without branches is proof: a branch may be for disaster recovery. */
    private static Optional<PreflightFinding> scan(String source, String code) {
        String unconditional = BRANCH.matcher(code).replaceAll("");
        if (unconditional.equals(code)) {
            return ENABLED.matcher(code).find() ? Optional.of(proven(source + " sets " + SETTING)) : Optional.empty();
        }
        return ENABLED.matcher(BRANCH_REMAINDER.matcher(unconditional).replaceAll(""))
                        .find()
                ? Optional.of(possible(source + " contains"))
                : Optional.empty();
    }

    /** Returns the logical lines of a script or a unit file, without comments and messages. */
    private static String read(Path file) {
        try (InputStream input = SafeFiles.newInputStream(file)) {
            String text = new String(input.readNBytes(MAX_FILE_BYTES), StandardCharsets.ISO_8859_1);
            return COMMENT_OR_MESSAGE.matcher(text).replaceAll("").replace("\\\n", " ");
        } catch (IOException e) {
            // The report already has a note about the wrapper or the changed unit.
            return "";
        }
    }

    private static PreflightFinding proven(String evidence) {
        String message = evidence + ", so the next start would remove all other members from the cluster.";
        return new PreflightFinding(Kind.FORCE_NEW_CLUSTER, message, "Remove that setting");
    }

    private static PreflightFinding possible(String evidence) {
        String message = evidence + " force-new-cluster, so the next start may remove all other members.";
        return new PreflightFinding(Kind.POSSIBLE_FORCE_NEW_CLUSTER, message, "Make sure that it is no longer set");
    }
}
