package io.flaredb.server.clock;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.WallTime;
import io.flaredb.rpc.monitor.TimeBounds;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.storage.cas.ExpiryChange;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** A new leader whose own clock says that its region has been down for a minute. */
class DowntimeTrackerTest {
    private static final long TERM = 2;
    private static final long NOW = 1_800_000_000_000L;
    private static final RaftCommand TICK = new RaftCommand.Tick();
    private static final RaftCommand PUT_WITH_TTL =
            new RaftCommand.Write(
                    new Command.CasPut(Bytes.utf8("k"), Bytes.EMPTY, new ExpiryChange.After(5)));

    private long nanos;
    private @Nullable TimeBounds verified;
    private boolean upgraded = true;
    private final ElapsedClock elapsed = new ElapsedClock(new TimeSource(() -> NOW, () -> nanos));
    private final DowntimeTracker tracker =
            new DowntimeTracker(
                    new StoreClocks(elapsed, () -> NOW, () -> verified, () -> upgraded),
                    new RegionClock(elapsed),
                    () -> NOW - 60_000);

    @Test
    void onlyANewTtlWaitsForAVerifiedTime() {
        assertThat(tracker.stamp(TERM, PUT_WITH_TTL)).isNull();
        assertThat(
                        tracker.stamp(
                                TERM,
                                new RaftCommand.Merge(
                                        RaftCommand.Merge.Step.COMMIT, MergeSource.NONE)))
                .isNull();
        assertThat(apply(TICK)).isEqualTo(WallTime.UNKNOWN);
        assertThat(tracker.isSettled(TERM)).isFalse();

        verified = new TimeBounds(NOW - 9, NOW + 9);

        assertThat(apply(PUT_WITH_TTL)).isEqualTo(new WallTime(NOW - 9, NOW + 12, Long.MAX_VALUE));
        assertThat(apply(TICK)).isEqualTo(new WallTime(NOW - 9, NOW + 12, 0));
    }

    @Test
    void regionForgetsTheDowntimeAndOpensIfTheTimeStaysUnverified() {
        assertThat(tracker.isCatchingUp(TERM)).isTrue();
        for (long waited = 0; waited < DowntimeTracker.MAX_WAIT_MILLIS; waited += 500) {
            nanos += 500_000_000;
            elapsed.sample();
        }

        assertThat(tracker.isCatchingUp(TERM)).isFalse();
        assertThat(apply(PUT_WITH_TTL)).isNull();
        assertThat(tracker.isSettled(TERM)).isTrue();
    }

    @Test
    void onlyAVerifiedTimeShowsThatAReplayedStampIsRecent() {
        var replayed = new RaftCommand.Stamped(1, new WallTime(NOW, NOW, 0), TICK);
        tracker.onApplied(TERM - 1, replayed); // by its own clock, no time has passed
        verified = TimeBounds.exactly(NOW + 7_000);
        tracker.onApplied(TERM - 1, replayed);

        assertThat(requireNonNull(apply(TICK)).maxDowntimeMillis()).isEqualTo(7_000);
    }

    @Test
    void stampsAreThoseOfThePreviousReleaseUntilTheClusterVersionRises() {
        upgraded = false;
        verified = TimeBounds.exactly(NOW);

        assertThat(tracker.canSettle(TERM)).isFalse();
        assertThat(apply(PUT_WITH_TTL)).isNull();
    }

    private @Nullable WallTime apply(RaftCommand command) {
        RaftCommand.Stamped stamped = requireNonNull(tracker.stamp(TERM, command));
        tracker.onApplied(TERM, stamped);
        return stamped.wallTime();
    }
}
