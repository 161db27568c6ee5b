package io.etcdagent.systemd;

import java.util.regex.Pattern;

/**
 * The full name of a unit, such as {@code etcd.service} (systemd.unit(5)). Glob patterns are rejected, because
 * systemctl would apply a command to every matching unit.
 */
public record UnitName(String value) {

    private static final Pattern VALID_NAME =
            Pattern.compile("[A-Za-z0-9:_.\\\\@-]{1,240}\\.(service|timer|socket|target|mount|path|slice|scope)");

    public UnitName {
        if (!VALID_NAME.matcher(value).matches()) {
            throw new IllegalArgumentException(
                    "'" + value + "' is not the full name of a systemd unit, such as etcd.service");
        }
    }

    @Override
    public String toString() {
        return value;
    }
}
