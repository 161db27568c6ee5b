package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.testing.FakeUnit;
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
public final class RecordingUnit extends FakeUnit {

    private final LongSupplier nanoClock;
    private final List<Duration> armTimes = new ArrayList<>();
    private int disarmCount;
    private int startCount;
    private boolean running = true;
    private UnitState.ActiveState downState = UnitState.ActiveState.INACTIVE;
    private String invocationId = "run-2";
    private boolean armFails;
    private Path joinFile = Path.of("/nowhere/etcd.env");

    public RecordingUnit(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** The times at which the timer was armed or an attempt was refused, by the test's clock. */
    List<Duration> armTimes() {
        return armTimes;
    }

    int disarmCount() {
        return disarmCount;
    }

    /** How often etcd was told to start. */
    public int startCount() {
        return startCount;
    }

    void setArmFails(boolean refuse) {
        armFails = refuse;
    }

    /** The existing file that tells etcd how to join. */
    void setJoinFile(Path file) {
        joinFile = file;
    }

    /** Takes etcd down, and refuses every start. */
    public void stopAndRefuseStarts() {
        running = false;
    }

    /** Like {@link #stopAndRefuseStarts}, but the unit has failed. */
    void crash() {
        running = false;
        downState = UnitState.ActiveState.FAILED;
    }

    /** Lets etcd run again. */
    void resume() {
        running = true;
    }

    /** Simulates an etcd that exited by itself and was restarted by its supervisor. */
    void autoRestart() {
        invocationId = "run-3";
    }

    @Override
    public UnitState state() {
        return state(running ? UnitState.ActiveState.ACTIVE : downState, invocationId);
    }

    @Override
    public void start() throws UnitException {
        startCount++;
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
                armTimes.add(Duration.ofNanos(nanoClock.getAsLong()));
                if (armFails) {
                    throw new UnitException("the rescue timer cannot be armed");
                }
            }

            @Override
            public void requireArmed() {
                throw new UnsupportedOperationException();
            }

            @Override
            public void disarm() {
                disarmCount++;
            }

            @Override
            public String description() {
                return "a timer of a test";
            }
        };
    }
}
