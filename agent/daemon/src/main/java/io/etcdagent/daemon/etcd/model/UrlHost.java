package io.etcdagent.daemon.etcd.model;

import java.net.URI;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Extracts the host and port of a URL, even if the host name contains underscores. etcd accepts such names, which are
 * common with Docker Compose, but {@link URI} does not (RFC 2396, section 3.2.2).
 */
public final class UrlHost {

    private static final Pattern AUTHORITY = Pattern.compile("([A-Za-z0-9_.-]+)(?::([0-9]{1,5}))?");

    private UrlHost() {}

    /** Returns the host, with brackets around an IPv6 address, or an empty string if there is none. */
    public static String of(URI url) {
        if (url.getHost() != null) {
            return url.getHost();
        }
        Matcher authority = authority(url);
        return authority.matches() ? authority.group(1) : "";
    }

    /** Returns the port, or -1 if there is none. */
    public static int port(URI url) {
        if (url.getHost() != null) {
            return url.getPort();
        }
        Matcher authority = authority(url);
        return authority.matches() && authority.group(2) != null ? Integer.parseInt(authority.group(2)) : -1;
    }

    private static Matcher authority(URI url) {
        String text = url.getRawAuthority();
        return AUTHORITY.matcher(text == null ? "" : text);
    }
}
