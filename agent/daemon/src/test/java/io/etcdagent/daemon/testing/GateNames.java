package io.etcdagent.daemon.testing;

import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.stream.Collectors;

/** Formats gate results for assertions. */
public final class GateNames {

    private GateNames() {}

    /** Returns the gate names, separated by commas. */
    public static String join(List<GateView> results) {
        return results.stream().map(GateView::name).collect(Collectors.joining(", "));
    }
}
