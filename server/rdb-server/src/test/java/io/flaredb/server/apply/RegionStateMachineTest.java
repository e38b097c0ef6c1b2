package io.flaredb.server.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.Entry;
import io.flaredb.raft.RaftPeer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.clock.DowntimeTracker;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.server.clock.StoreClocks;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests which consistency checks in a Raft log are executed, and what the region's clock follows.
 */
@Timeout(60)
class RegionStateMachineTest {
    private static final RegionId REGION = new RegionId(7);
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.wrap(new byte[256 * 1024]);

    private final ChecksumResults checks = new ChecksumResults();
    private final StoreClocks clocks =
            new StoreClocks(
                    ServerEnvironment.DEFAULT.withClock(new TimeSource(() -> 0, () -> 0)),
                    new ClusterVersion(_ -> {}));
    private final RegionClock clock = new RegionClock(clocks.elapsed());

    private final AtomicLong gateNanos = new AtomicLong();
    private final InstallGate gate = new InstallGate(gateNanos::get);

    @TempDir Path dir;
    private StorageEngine engine;
    private RegionStateMachine machine;
    private long index;
    private boolean isJoining;

    @BeforeEach
    void open() {
        engine = StorageEngine.open(dir, new StorageOptions(8 << 20, 1 << 20, 1 << 20));
        machine = machine();
        machine.apply(
                List.of(
                        entry(
                                write(
                                        new Command.CompareAndSwap(
                                                KEY, 0, VALUE, ExpiryChange.KEEP)))));
    }

    @Test
    void delaysSnapshotsAfterAPauseUntilAHeartbeatIsAcceptedOrForTenSeconds() {
        ApplyState snapshot = engine.applyState(REGION);
        gateNanos.addAndGet(Duration.ofMinutes(1).toNanos());
        gate.onHeartbeatAccepted(0); // sent before the pause
        assertThatIllegalStateException().isThrownBy(() -> machine.checkSnapshot(snapshot));

        gate.onHeartbeatAccepted(gateNanos.get());
        machine.checkSnapshot(snapshot);

        gateNanos.addAndGet(Duration.ofMinutes(1).toNanos());
        assertThatIllegalStateException().isThrownBy(() -> machine.checkSnapshot(snapshot));
        gateNanos.addAndGet(Duration.ofSeconds(10).toNanos());
        machine.checkSnapshot(snapshot);
    }

    private RegionStateMachine machine() {
        return new RegionStateMachine(
                new RegionStateMachine.Replica(
                        engine,
                        new KvStateMachine(
                                engine.replicas(),
                                REGION,
                                new RegionBounds(1, KeyRange.ALL),
                                null,
                                new SessionCache(HeapBudget.SESSION_CACHE.bytes())),
                        new EmptyDescriptorHolder(),
                        checks,
                        new ChecksumWorker(TaskScheduler.SYSTEM, engine, failure -> {}),
                        clock,
                        new DowntimeTracker(clocks, clock, () -> 0),
                        new SnapshotPins(engine, REGION, clock),
                        gate,
                        _ -> CompletableFuture.completedFuture(true),
                        List::of,
                        new NoNeighbors(),
                        () -> {}));
    }

    @AfterEach
    void close() {
        engine.close();
    }

    @Test
    void resetsTheClockToTheStoredTimeAfterASnapshotInstall() {
        run(new RaftCommand.Stamped(5_000, new RaftCommand.Tick()));
        assertThat(clock.nowMillis()).isEqualTo(5_000);
        clock.resetTo(60_000); // an estimate that is ahead of the snapshot's leader

        machine.onSnapshotInstalled(new byte[0]);

        assertThat(clock.nowMillis()).isEqualTo(5_000);
    }

    @Test
    void skipsChecksLoggedBeforeRestart() {
        long newest = index + 1;
        for (long i = 1; i <= newest; i++) {
            byte[] bytes = RaftCommandCodec.encode(new RaftCommand.ComputeHash(i));
            engine.raftLogs().log(REGION).append(i, List.of(new RaftLog.Entry(bytes, false)));
        }
        machine = machine();

        assertThat(run(new RaftCommand.ComputeHash(newest)))
                .containsExactly(new ApplyResult.Done());
        assertThatThrownBy(Objects.requireNonNull(checks.find(newest))::join)
                .hasCause(new ConsistencyCheckException("the replica was started after the check"));

        run(new RaftCommand.ComputeHash(newest + 1));
        assertThat(Objects.requireNonNull(checks.find(newest + 1)).join().index())
                .isEqualTo(newest + 1);
    }

    @Test
    void newReplicaSkipsChecksLoggedBeforeItJoined() {
        isJoining = true;
        assertThatThrownBy(this::check)
                .hasCause(new ConsistencyCheckException("the replica was started after the check"));

        isJoining = false;
        assertThat(check().checksum().casKeys()).isOne();
    }

    /** A split and a merge can restore the range, with the keys of an unchecked copy. */
    @Test
    void onlyAConfirmationInTheCurrentEpochClearsTheMarkOfAnUncheckedCopy() {
        checks.confirm(check());
        run(new RaftCommand.ChangeRange(new RegionBounds(3, KeyRange.ALL)));
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.set(RegionVariable.UNCHECKED_COPY, 1);
            batch.commit();
        }

        ChecksumResults.Result marked = check();
        assertThat(marked.isUncheckedCopy()).isTrue();

        checks.confirm(marked);
        ChecksumResults.Result cleared = check();
        assertThat(cleared.isUncheckedCopy()).isFalse();
        assertThat(cleared.checksum()).isEqualTo(marked.checksum());
    }

    private ChecksumResults.Result check() {
        long checkId = index;
        run(new RaftCommand.ComputeHash(checkId));
        return Objects.requireNonNull(checks.find(checkId)).join();
    }

    private List<ApplyResult> run(RaftCommand... entries) {
        return machine.apply(Stream.of(entries).map(this::entry).toList());
    }

    private Entry entry(RaftCommand entry) {
        return new Entry(++index, 1, RaftCommandCodec.encode(entry), null);
    }

    private static RaftCommand.ClientCommand write(Command command) {
        return new RaftCommand.Write(command);
    }

    private final class EmptyDescriptorHolder implements RegionStateMachine.DescriptorHolder {
        @Override
        public boolean isMembershipAssumed() {
            return isJoining;
        }

        @Override
        public Region current() {
            return Region.getDefaultInstance();
        }

        @Override
        public List<RaftPeer> peers() {
            return List.of();
        }

        @Override
        public void publishBounds() {}

        @Override
        public void applyDescriptor(Region next) {}

        @Override
        public void installDescriptor(byte[] descriptor) {}
    }

    private static final class NoNeighbors implements RegionStateMachine.Neighbors {
        @Override
        public void split(Region child, long index, Runnable commit) {
            throw new AssertionError();
        }

        @Override
        public void beforeMerge(RegionId source) {
            throw new AssertionError();
        }

        @Override
        public boolean needsLog() {
            return false;
        }
    }
}
