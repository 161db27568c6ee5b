package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.PeerSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.operation.preflight.FactTable.Effect;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Step;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The result of a preflight.
 *
 * @param findings the findings, most severe first
 * @param peerSettings the peer settings of the next start, or empty if they are unknown or not set
 * @param pod the static pod that was checked, if etcd runs as one
 */
public record PreflightReport(
        List<PreflightFinding> findings, Optional<PeerSettings> peerSettings, Optional<NextStart.Pod> pod) {

    /** The ID of the health check that shows a report. */
    public static final String CHECK_ID = DiagnosisId.PREFLIGHT.wireName();

    public static final PreflightReport PASSED = new PreflightReport(List.of());

    public PreflightReport {
        findings = findings.stream()
                .distinct()
                .sorted(Comparator.comparing(PreflightFinding::severity))
                .toList();
    }

    public PreflightReport(List<PreflightFinding> findings) {
        this(findings, Optional.empty(), Optional.empty());
    }

    /** Returns the findings that refuse a procedure. */
    public List<PreflightFinding> blockers(Procedure procedure) {
        return findings.stream()
                .filter(finding -> finding.effectOn(procedure).refuses())
                .toList();
    }

    /** Returns the findings that refuse a plain restart. */
    public List<PreflightFinding> restartBlockers() {
        return blockers(Procedure.RESTART);
    }

    /** Returns whether a finding refuses the procedure, and cannot be overridden. */
    public boolean forbids(Procedure procedure) {
        return findings.stream().anyMatch(finding -> finding.effectOn(procedure) == Effect.HARD);
    }

    /** Returns the findings by which the next start is expected to fail or to do harm. */
    public List<PreflightFinding> predictedFailures() {
        return findings.stream().filter(PreflightFinding::predictsFailure).toList();
    }

    /** Returns a copy without the findings that mean nothing for a procedure. */
    public PreflightReport concerning(Procedure procedure) {
        return new PreflightReport(
                findings.stream()
                        .filter(finding -> finding.effectOn(procedure) != Effect.NONE)
                        .toList(),
                peerSettings,
                pod);
    }

    public List<PreflightFinding> findAll(Set<Kind> kinds) {
        return findings.stream()
                .filter(finding -> kinds.contains(finding.kind()))
                .toList();
    }

    /** Returns the messages of the given blockers or, if there are none, of all findings. */
    public String summary(List<PreflightFinding> blockers) {
        if (findings.isEmpty() && blockers.isEmpty()) {
            return pod.isPresent()
                    ? "etcd's certificates and data are valid. The flags and the image of a pod are not checked."
                    : "etcd's configuration, version, certificates and data are valid.";
        }
        return (blockers.isEmpty() ? findings : blockers)
                .stream().map(PreflightFinding::message).collect(Collectors.joining(" "));
    }

    /** Returns the steps of all the findings. */
    public static List<Step> steps(List<PreflightFinding> findings) {
        return findings.stream()
                .flatMap(finding -> finding.nextSteps().stream())
                .toList();
    }

    /** Returns a copy that also has the finding, if there is one. */
    public PreflightReport with(Optional<PreflightFinding> finding) {
        return with(finding.stream().toList());
    }

    public PreflightReport with(List<PreflightFinding> others) {
        return new PreflightReport(
                Stream.concat(findings.stream(), others.stream()).toList(), peerSettings, pod);
    }

    /** Returns a copy without findings of the given kinds. */
    public PreflightReport excluding(Set<Kind> kinds) {
        return new PreflightReport(
                findings.stream()
                        .filter(finding -> !kinds.contains(finding.kind()))
                        .toList(),
                peerSettings,
                pod);
    }

    /** Returns whether a part of the check was skipped, so that the absence of blockers does not mean "ok". */
    public boolean isPartial() {
        return pod.isPresent()
                || has(Kind.NOT_CHECKED)
                || has(Kind.WAL_NOT_CHECKED)
                || has(Kind.RELOAD_PENDING)
                || has(Kind.SETTINGS_UNREADABLE)
                || has(Kind.HOST_COMMAND_UNUSABLE);
    }

    /** Returns the finding that the data is not in its place. An etcd that runs nevertheless loses its writes when it stops. */
    public Optional<PreflightFinding> findMissingData() {
        return findings.stream()
                .filter(finding -> finding.kind() == Kind.NO_DATA || finding.kind() == Kind.VOLUME_NOT_MOUNTED)
                .findFirst();
    }

    /** Returns the finding about the first settings file that the agent cannot read. */
    public Optional<PreflightFinding> unreadableSettings() {
        return findings.stream()
                .filter(finding -> finding.kind() == Kind.SETTINGS_UNREADABLE)
                .findFirst();
    }

    public boolean has(Kind kind) {
        return findings.stream().anyMatch(finding -> finding.kind() == kind);
    }
}
