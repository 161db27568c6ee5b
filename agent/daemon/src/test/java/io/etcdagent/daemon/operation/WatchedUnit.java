package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.testing.TestUnit;
import io.etcdagent.daemon.unit.JoinSettings;
import io.etcdagent.daemon.unit.RescueTimer;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/** A unit that a test controls, and that records when its rescue timer was armed. */
public final class WatchedUnit extends TestUnit {

    private final LongSupplier nanoClock;
    private final List<Duration> armed = new ArrayList<>();
    private int disarmed;
    private int starts;
    private boolean running = true;
    private UnitState.ActiveState downState = UnitState.ActiveState.INACTIVE;
    private String run = "run-2";
    private boolean refuseTimer;
    private Path joinFile = Path.of("/nowhere/etcd.env");

    public WatchedUnit(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** The times at which the timer was armed or an attempt was refused, by the test's clock. */
    List<Duration> armed() {
        return armed;
    }

    int disarmed() {
        return disarmed;
    }

    /** How often etcd was told to start. */
    public int starts() {
        return starts;
    }

    void refuseTimer(boolean refuse) {
        refuseTimer = refuse;
    }

    /** The existing file that tells etcd how to join. */
    void joinFile(Path file) {
        joinFile = file;
    }

    /** Takes etcd down, and refuses every start. */
    public void breakDown() {
        running = false;
    }

    /** Like {@link #breakDown}, but the unit has failed. */
    void crash() {
        running = false;
        downState = UnitState.ActiveState.FAILED;
    }

    /** Lets etcd run again. */
    void mend() {
        running = true;
    }

    /** Simulates an etcd that exited by itself and was restarted by its supervisor. */
    void runAnew() {
        run = "run-3";
    }

    @Override
    public UnitState state() {
        return state(running ? UnitState.ActiveState.ACTIVE : downState, run);
    }

    @Override
    public void start() throws UnitException {
        starts++;
        if (!running) {
            throw new UnitException("the start is refused");
        }
    }

    @Override
    public JoinSettings joinSettings() {
        return new JoinSettings(joinFile, Optional::empty);
    }

    @Override
    public RescueTimer rescueTimer() {
        return new RescueTimer() {
            @Override
            public void arm() throws UnitException {
                armed.add(Duration.ofNanos(nanoClock.getAsLong()));
                if (refuseTimer) {
                    throw new UnitException("the rescue timer cannot be armed");
                }
            }

            @Override
            public void requireArmed() {
                throw new UnsupportedOperationException();
            }

            @Override
            public void disarm() {
                disarmed++;
            }

            @Override
            public String description() {
                return "a timer of a test";
            }
        };
    }
}
