package io.flaredb.raft.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.raft.GroupState;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftPeer;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.event.EventRecordingLogger;
import org.slf4j.event.SubstituteLoggingEvent;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.SubstituteLogger;

class LeadershipLogTest {
    private final Queue<SubstituteLoggingEvent> events = new ArrayDeque<>();
    private final Logger logger =
            new EventRecordingLogger(new SubstituteLogger("test", events, false), events);
    private final LeadershipLog log =
            new LeadershipLog(
                    logger, HostRole.STORE, Duration.ofSeconds(1), HostRole.STORE::describe);

    @Test
    void logsEachLeaderChangeOnceAndNoWarningForAnElection() {
        observe(1, 2, 1, 10);
        observe(1, 0, 1, 3);
        observe(1, 3, 2, 10);

        assertThat(newLines())
                .containsExactly(
                        "INFO store 2 is the leader of region 1 in term 1",
                        "INFO store 3 is the leader of region 1 in term 2");
    }

    @Test
    void summarizesTheLossAndRecoveryOfManyQuorums() {
        String regions = "500 regions (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, ...)";
        observe(500, 2, 1, 1);
        assertThat(newLines()).containsExactly("INFO store 2 is the leader of " + regions);

        observe(500, 0, 1, 60);
        assertThat(newLines())
                .singleElement()
                .asString()
                .startsWith("WARN quorum lost for " + regions + ": no leader for at least 4 s");

        observe(500, 2, 2, 5);
        assertThat(newLines())
                .containsExactly(
                        "INFO store 2 is the leader of " + regions,
                        "INFO quorum restored for " + regions);
    }

    @Test
    void waitsLongerForTheFirstLeader() {
        observe(1, 0, 0, 18);
        assertThat(newLines()).isEmpty();
        observe(1, 0, 0, 2);
        assertThat(newLines())
                .singleElement()
                .asString()
                .startsWith("WARN quorum lost for region 1");
    }

    @Test
    void doesNotWarnWhileAnElectedLeaderAppliesItsLog() {
        GroupState state = new GroupState(GroupState.Role.FOLLOWER, null, 1);
        for (int i = 0; i < 100; i++) {
            log.observe(List.of(new LeadershipLog.Sample(new RegionId(1), state, true)));
        }
        assertThat(newLines()).isEmpty();
    }

    /** Reports the same state for some seconds. A leader of 0 means that there is none. */
    private void observe(int regions, long leader, long term, int seconds) {
        GroupState state =
                new GroupState(
                        GroupState.Role.FOLLOWER,
                        leader == 0 ? null : new RaftPeer(leader, leader),
                        term);
        for (long i = Duration.ofSeconds(seconds).dividedBy(LeadershipLog.INTERVAL); i > 0; i--) {
            log.observe(
                    LongStream.rangeClosed(1, regions)
                            .mapToObj(
                                    id -> new LeadershipLog.Sample(new RegionId(id), state, false))
                            .toList());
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
