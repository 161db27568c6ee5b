package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.RestorePreview;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** The person who runs the procedure. */
public interface Operator {

    /** Announces the next step, in one sentence. */
    void showProgress(String message);

    /** Shows the state of each host, and either what will be lost or what stands in the way. */
    void showPlan(RebuildPlan plan, Optional<RestorePreview> preview);

    /** Asks for the names of the members whose data is given up, and returns whether the answer has them all. */
    boolean confirmLoss(List<String> members) throws IOException;

    /** Called before the first change, and before going back. From then on, a signal only makes {@link #hasCanceled} true. */
    void deferSignals();

    /** Returns whether the operator wants to go back, as after Ctrl-C. It is asked between the steps. */
    boolean hasCanceled();

    /** Called once the new cluster exists or its creation is under way, so that a signal cannot undo it. */
    void onPointOfNoReturn();

    /** Waits before the hosts are asked again. */
    void sleep(Duration duration) throws InterruptedException;
}
