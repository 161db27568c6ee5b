package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Step;

/**
 * The errors in etcd's settings whose log line says it all. They share one form of diagnosis, and differ only in the ID
 * that other hosts get, and in where to look.
 */
enum StatedError {
    PORT(DiagnosisId.PORT_IN_USE, "bind: address already in use"),
    ADDRESS(DiagnosisId.ADDRESS_NOT_AVAILABLE, "bind: cannot assign requested address|listen tcp[^\"]*no such host"),
    TLS_FILE(
            DiagnosisId.TLS_FILES,
            "open [^\"]*\\.(?:pem|crt|cert|key|cer)\\b[^\"]*: (?:no such file or directory|permission denied)"
                    + "|tls: private key does not match public key|tls: failed to find any PEM data"
                    + "|PEM inputs may have been switched|could not get certs"),
    NAME(DiagnosisId.NAME_NOT_IN_INITIAL_CLUSTER, "couldn't find local name \"\" in the initial cluster configuration"),
    PEER_URL(
            DiagnosisId.PEER_URL_NOT_IN_INITIAL_CLUSTER,
            "--initial-[a-z-]+ has .* but missing from --initial-[a-z-]+|failed to resolve .* to match --initial-cluster");

    private final DiagnosisId id;
    private final String regex;

    StatedError(DiagnosisId id, String regex) {
        this.id = id;
        this.regex = regex;
    }

    /** Returns the diagnosis, in the words that the other hosts use for it. */
    Failure toFailure() {
        return new Failure.Builder(id, Failure.Severity.FATAL)
                .logPatterns(regex)
                .describe("{member} is down because " + Finding.describeCause(id) + "{error}.")
                .nextStep(step())
                .thenRetry()
                .build(
                        "Do not wipe or replace the member, or disable TLS, to work around this.",
                        RecoveryAdvice.NOT_RECOMMENDED);
    }

    private Step step() {
        return switch (this) {
            case PORT ->
                Step.here(
                        "Stop the process that has the port, or change etcd's listen URLs. To find it",
                        new Shell("ss -ltnp"));
            case ADDRESS ->
                Step.here(
                        "Restore the address, or correct etcd's settings. To list the host's addresses",
                        new Shell("ip -br address"));
            case TLS_FILE ->
                Step.here(
                        "Correct the certificate, key or CA file, or make it readable by etcd's user",
                        Control.SETTINGS);
            case NAME -> Step.here("Correct ETCD_NAME or ETCD_INITIAL_CLUSTER", Control.SETTINGS);
            case PEER_URL ->
                Step.here(
                        "Correct ETCD_NAME, ETCD_INITIAL_ADVERTISE_PEER_URLS or ETCD_INITIAL_CLUSTER",
                        Control.SETTINGS);
        };
    }
}
