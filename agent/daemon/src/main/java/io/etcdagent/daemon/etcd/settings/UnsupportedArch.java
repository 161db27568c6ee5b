package io.etcdagent.daemon.etcd.settings;

import java.util.Map;

/**
 * The variable without which etcd exits on an architecture that it does not support, such as arm64 before 3.5. It is no
 * setting: etcd reads it before any flag, even {@code --version}, and also beside a config file (etcdmain/main.go).
 */
public final class UnsupportedArch {

    public static final String VARIABLE = "ETCD_UNSUPPORTED_ARCH";

    private UnsupportedArch() {}

    /** Returns the variable if the unit has it. Every run of the unit's etcd needs it then. */
    public static Map<String, String> variables(NextStart nextStart) {
        return nextStart
                .command()
                .variable(VARIABLE)
                .map(variable -> Map.of(VARIABLE, variable.value()))
                .orElse(Map.of());
    }
}
