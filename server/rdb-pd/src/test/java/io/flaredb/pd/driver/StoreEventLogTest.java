package io.flaredb.pd.driver;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.heartbeat.HeartbeatTracker;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.rpc.time.TimeSource;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.event.EventRecordingLogger;
import org.slf4j.event.SubstituteLoggingEvent;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.SubstituteLogger;

class StoreEventLogTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);
    private long nanos;
    private final HeartbeatTracker heartbeats =
            new HeartbeatTracker(() -> nanos, Duration.ofSeconds(10));
    private final StoreRecord store = new StoreRecord(1, new UUID(1, 1), "a:1", 0);
    private final ClusterState state =
            new MetadataCodec.StateBuilder().build().after(List.of(MetadataCodec.store(store)));
    private final StoreEventLog log =
            new StoreEventLog(
                    logger,
                    new EventJournal(List.of(), state, TimeSource.SYSTEM),
                    new StoreMonitor(heartbeats, Duration.ofSeconds(10), Duration.ofSeconds(60)),
                    state);

    @Test
    void logsOnceWhenAStoreIsDisconnectedDownAndUpAgain() {
        observeFor(9);
        assertThat(newLines()).as("a new leader has not received the heartbeats yet").isEmpty();

        observeFor(120);
        heartbeats.recordHeartbeat(1);
        observeFor(5);

        assertThat(newLines())
                .containsExactly(
                        "WARN store 1 at a:1 is disconnected: no heartbeat for 11 s",
                        "WARN store 1 at a:1 is down: no heartbeat for 61 s; its replicas are rebuilt where another store is available",
                        "INFO store 1 at a:1 is up again");
    }

    @Test
    void logsChangesOfTheRegistry() {
        log.observe(
                state.after(
                        List.of(
                                MetadataCodec.store(
                                        store.withLifecycle(
                                                StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONING)))));
        log.observe(state.after(List.of(MetadataCodec.removedStore(1))));
        log.observe(state);
        log.observe(
                state.after(
                        List.of(
                                MetadataCodec.store(
                                        store.registered(
                                                "a:2",
                                                0,
                                                RegisterStoreRequest.newBuilder()
                                                        .setIncarnation(99)
                                                        .build())))));

        assertThat(newLines())
                .containsExactly(
                        "INFO store 1 at a:1 is now decommissioning",
                        "INFO store 1 at a:1 has been removed from the cluster",
                        "INFO store 1 at a:1 has joined the cluster",
                        "INFO store 1 at a:2 has restarted");
    }

    @Test
    void logsAnInconsistencyOnceAndThenItsEnd() {
        StoreStats.Builder stats = StoreStats.newBuilder();
        stats.addInconsistenciesBuilder().setRegionId(7).setDescription("region 7 differs");
        ClusterState inconsistent =
                state.after(List.of(MetadataCodec.store(store.withHeartbeat(stats.build(), 0))));

        log.observe(inconsistent);
        log.observe(inconsistent);
        log.observe(state);

        assertThat(newLines())
                .containsExactly(
                        "WARN store 1 at a:1: region 7 differs",
                        "INFO store 1 at a:1 has no inconsistent replica any more");
    }

    @Test
    void logsARepeatedRejectionOnceUntilAHeartbeatIsAccepted() {
        reject();
        reject();
        assertThat(newLines())
                .containsExactly(
                        "WARN rejected a heartbeat of store 1 for region 7: unknown region");

        assertThat(log.handleHeartbeat(1, 5, 7, () -> "accepted")).isEqualTo("accepted");
        reject();
        assertThat(newLines()).hasSize(1);
    }

    private void reject() {
        RuntimeException rejection = new PlacementDriverException.NotFound("unknown region");
        assertThatThrownBy(() ->
                        log.handleHeartbeat(
                                1,
                                5,
                                7,
                                () -> {
                                    throw rejection;
                                }))
                .isSameAs(rejection);
    }

    private void observeFor(int seconds) {
        for (int i = 0; i < seconds; i++) {
            nanos += Duration.ofSeconds(1).toNanos();
            log.observe(state);
        }
    }

    /** Returns the lines that were logged since the previous call. */
    private List<String> newLines() {
        List<String> lines =
                events.stream()
                        .map(event ->
                                event.getLevel()
                                        + " "
                                        + MessageFormatter.basicArrayFormat(
                                                event.getMessage(), event.getArgumentArray()))
                        .toList();
        events.clear();
        return lines;
    }
}
