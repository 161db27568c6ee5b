package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.net.EtcdHttp.ProbeResponse;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.SearchLog;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tests the HTTP APIs of one run of the local etcd: the JSON gateway once, and the v2 API for as long as it answers.
 * An inconclusive response is no warning. Not thread-safe.
 */
public final class HttpApiProbe {
    private static final Logger log = LoggerFactory.getLogger(HttpApiProbe.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final String GATEWAY_SETTING = "enable-grpc-gateway";

    /** Why the gateway does not work. */
    enum GatewayFault {
        /** The default of etcd 3.4 if it has a config file. */
        OFF,
        SERVER_ONLY_CERTIFICATE,
        CANNOT_CONNECT;

        Step remedy() {
            String orOff = " to false if no client needs it. To apply it";
            return switch (this) {
                case OFF -> Step.here("Set " + GATEWAY_SETTING + " to true, or" + orOff, Operate.RESTART);
                case SERVER_ONLY_CERTIFICATE ->
                    Step.here(
                            "Reissue etcd's cert-file with the usage clientAuth, or set " + GATEWAY_SETTING + orOff,
                            Operate.RESTART);
                case CANNOT_CONNECT ->
                    Step.here("To see why etcd cannot connect to itself", new SearchLog("rejected connection|grpc"));
            };
        }
    }

    private final EtcdHttp http;
    private OptionalInt gatewayStatus = OptionalInt.empty();
    private int v2Status = HttpURLConnection.HTTP_OK;

    public HttpApiProbe(EtcdHttp http) {
        this.http = http;
    }

    /** Returns the gateway's fault, unless it was turned off explicitly, or may have been in unknown settings. */
    Optional<GatewayFault> findGatewayFault(LocalMember member, String version) {
        EtcdSettings settings = member.settings();
        URI url = findHttpUrl(member).orElse(null);
        if (url == null
                || !settings.isCertain()
                || (settings.isSet(GATEWAY_SETTING) && !settings.isEnabled(GATEWAY_SETTING))) {
            return Optional.empty();
        }
        if (rejectsOwnCertificate(member, url)) {
            return Optional.of(GatewayFault.SERVER_ONLY_CERTIFICATE);
        }
        // With authentication, a working gateway refuses a request without a token, or a certificate with a CN.
        return switch (gatewayStatus(member, version)) {
            case HttpURLConnection.HTTP_NOT_FOUND -> Optional.of(GatewayFault.OFF);
            case HttpURLConnection.HTTP_UNAVAILABLE -> Optional.of(GatewayFault.CANNOT_CONNECT);
            default -> Optional.empty();
        };
    }

    /** Returns the HTTP status of the gateway, or 0 without a response. The member must have {@link #findHttpUrl}. */
    public int gatewayStatus(LocalMember member, String version) {
        URI url = findHttpUrl(member).orElseThrow();
        // No request is made, because etcd could then keep retrying its own connection, and log each rejection.
        if (rejectsOwnCertificate(member, url)) {
            return HttpURLConnection.HTTP_UNAVAILABLE;
        }
        if (gatewayStatus.isEmpty()) {
            // Even a learner, or a member without a leader, answers this request.
            String path = (version.startsWith("3.3.") ? "/v3beta" : "/v3") + "/maintenance/status";
            gatewayStatus = OptionalInt.of(request(url, path, "{}").status());
        }
        return gatewayStatus.getAsInt();
    }

    /** Returns whether the gateway, a client of its own etcd, has to present a certificate that is only for servers. */
    private static boolean rejectsOwnCertificate(LocalMember member, URI url) {
        EtcdSettings settings = member.settings();
        return url.getScheme().equals("https")
                && (settings.isSet("trusted-ca-file") || settings.isEnabled("client-cert-auth"))
                && !settings.isSet("client-cert-file")
                && member.serverCertificate()
                        .flatMap(CertificateFile::first)
                        .filter(certificate -> !certificate.clientAuthentication())
                        .isPresent();
    }

    /** Returns whether the v2 API has keys, or users that protect them. The read adds nothing to the Raft log. */
    public boolean hasV2Data(LocalMember member) {
        URI url = findHttpUrl(member).orElse(null);
        boolean hasKeys = false;
        if (url != null && v2Status == HttpURLConnection.HTTP_OK) {
            ProbeResponse response = request(url, "/v2/keys/", "");
            // A failed connection is retried only if the API is known to be on, because etcd may log each attempt.
            if (response.status() != 0 || !member.settings().isEnabled("enable-v2")) {
                v2Status = response.status();
            }
            hasKeys = response.text().contains("\"nodes\":[{");
        }
        return hasKeys || v2Status == HttpURLConnection.HTTP_UNAUTHORIZED;
    }

    /** Returns the HTTP status that {@link #hasV2Data} has last got. */
    public int v2Status() {
        return v2Status;
    }

    /** Returns whether {@link #hasV2Data} has found that etcd does not serve the v2 API. */
    boolean isV2Off() {
        return v2Status == HttpURLConnection.HTTP_NOT_FOUND;
    }

    /** Returns where etcd serves HTTP. With listen-client-http-urls, its other client URLs serve only gRPC. */
    public static Optional<URI> findHttpUrl(LocalMember member) {
        List<URI> urls = member.settings().urls("listen-client-http-urls").value();
        return member.endpoint().map(SourcedValue::value).map(endpoint -> {
            URI url = urls.isEmpty() ? endpoint : urls.get(0);
            return EtcdSettings.isWildcard(url)
                    ? URI.create(url.getScheme() + "://" + UrlHost.of(endpoint) + ":" + UrlHost.port(url))
                    : url;
        });
    }

    /** Returns the response, whose status is 0 if there was none. */
    private ProbeResponse request(URI url, String path, String body) {
        try {
            return http.request(url, path, body, TIMEOUT);
        } catch (IOException e) {
            log.debug("No response from {}{}: {}", url, path, e.getMessage());
            return new ProbeResponse(Duration.ZERO, "");
        }
    }
}
