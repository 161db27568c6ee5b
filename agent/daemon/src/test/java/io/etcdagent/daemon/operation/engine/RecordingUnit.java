package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.testing.FakeUnit;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/** A fake unit that counts starts and records when its rescue timer was armed. */
public final class RecordingUnit extends FakeUnit {

    private final LongSupplier nanoClock;
    private boolean hasJob;
    private final List<Duration> armTimes = new ArrayList<>();
    private int disarmCount;
    private int startCount;
    private boolean running = true;
    private UnitState.ActiveState downState = UnitState.ActiveState.INACTIVE;
    private String invocationId = "run-2";
    private boolean armFails;

    public RecordingUnit(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    /** Returns the clock readings of all attempts to arm the timer, including failed ones. */
    public List<Duration> armTimes() {
        return armTimes;
    }

    public int disarmCount() {
        return disarmCount;
    }

    public int startCount() {
        return startCount;
    }

    public void setArmFails(boolean fails) {
        armFails = fails;
    }

    public void stopAndRefuseStarts() {
        running = false;
    }

    /** Like {@link #stopAndRefuseStarts}, but leaves the unit in the failed state. */
    void crash() {
        running = false;
        downState = UnitState.ActiveState.FAILED;
    }

    void resume() {
        running = true;
    }

    /** Simulates a crash of etcd followed by an automatic restart. */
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
            throw new UnitException("injected start failure");
        }
    }

    @Override
    public RescueTimer rescueTimer() {
        return new RescueTimer() {
            @Override
            public void arm() throws UnitException {
                armTimes.add(Duration.ofNanos(nanoClock.getAsLong()));
                if (armFails) {
                    throw new UnitException("injected timer failure");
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
                return "fake timer";
            }
        };
    }

    void queueJob() {
        hasJob = true;
    }

    @Override
    public boolean hasJob() {
        return hasJob;
    }
}
