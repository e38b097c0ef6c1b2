package io.flaredb.raft.group;

import static java.util.stream.Collectors.joining;

import io.flaredb.raft.GroupState;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftPeer;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;

/**
 * Logs leader changes, and the loss and recovery of quorums, from periodic samples of one host's
 * groups. It needs no other server. Groups with the same event share a line.
 *
 * <p>It counts samples instead of measuring time, so a pause of this process is not mistaken for a
 * lost quorum. Not thread-safe.
 */
final class LeadershipLog {
    static final Duration INTERVAL = TickExecutor.TICK.multipliedBy(2);

    private static final int MAX_LISTED_REGIONS = 10;

    /** Covers the failure detection and several rounds of voting. */
    private static final int GRACE_ELECTION_TIMEOUTS = 4;

    private static final Duration MIN_GRACE = Duration.ofSeconds(4);

    /** The additional time for a group that has had no leader yet, whose voters may be starting. */
    private static final Duration STARTUP_GRACE = Duration.ofSeconds(15);

    /**
     * The state of one running group.
     *
     * @param elected whether this replica has won an election that the state may not show yet
     */
    record Sample(RegionId region, GroupState state, boolean elected) {}

    private static final class History {
        @Nullable RaftPeer leader; // the last one that was logged
        long term;
        long leaderlessSamples;
        boolean quorumLost;
    }

    private final Logger log;
    private final HostRole role;
    private final LongFunction<String> servers;
    private final Duration grace;
    private Map<RegionId, History> histories = Map.of();

    /**
     * @param servers describes a store or PD member, given its ID
     */
    LeadershipLog(
            Logger log, HostRole role, Duration electionTimeout, LongFunction<String> servers) {
        this.log = log;
        this.role = role;
        this.servers = servers;
        Duration elections = electionTimeout.multipliedBy(GRACE_ELECTION_TIMEOUTS);
        this.grace = elections.compareTo(MIN_GRACE) > 0 ? elections : MIN_GRACE;
    }

    /** Logs the changes since the previous call, which was one {@link #INTERVAL} ago. */
    void observe(List<Sample> samples) {
        Map<RegionId, History> next = new HashMap<>();
        Map<Long, List<Sample>> newLeaders = new TreeMap<>(); // by the leader's store
        List<Sample> lost = new ArrayList<>();
        List<Sample> restored = new ArrayList<>();
        for (Sample sample : samples) {
            History history = histories.getOrDefault(sample.region(), new History());
            next.put(sample.region(), history);
            RaftPeer leader = sample.state().leader();
            if (leader == null) {
                if (hasJustLostQuorum(sample, history)) {
                    lost.add(sample);
                }
                continue;
            }
            if (!leader.equals(history.leader) || sample.state().term() != history.term) {
                newLeaders.computeIfAbsent(leader.storeId(), _ -> new ArrayList<>()).add(sample);
            }
            if (history.quorumLost) {
                restored.add(sample);
            }
            history.leader = leader;
            history.term = sample.state().term();
            history.leaderlessSamples = 0;
            history.quorumLost = false;
        }
        histories = next;
        newLeaders.forEach(this::logLeader);
        if (!restored.isEmpty()) {
            log.info("quorum restored for {}", describe(restored));
        }
        if (!lost.isEmpty()) {
            log.warn(
                    "quorum lost for {}: no leader for at least {} s; this server cannot reach a majority of the voters",
                    describe(lost),
                    grace.toSeconds());
        }
    }

    private boolean hasJustLostQuorum(Sample sample, History history) {
        if (history.quorumLost
                || sample.elected()
                || sample.state().role() == GroupState.Role.FAILED) {
            return false;
        }
        Duration limit = history.leader == null ? grace.plus(STARTUP_GRACE) : grace;
        history.quorumLost = history.leaderlessSamples++ >= limit.dividedBy(INTERVAL);
        return history.quorumLost;
    }

    private void logLeader(long storeId, List<Sample> groups) {
        String term = Long.toUnsignedString(groups.getFirst().state().term());
        log.info(
                "{} is the leader of {}{}",
                servers.apply(storeId),
                describe(groups),
                groups.size() == 1 ? " in term " + term : "");
    }

    private String describe(List<Sample> groups) {
        if (role == HostRole.PLACEMENT_DRIVER) {
            return "the placement driver";
        }
        if (groups.size() == 1) {
            return "region " + groups.getFirst().region();
        }
        return groups.stream()
                .map(group -> group.region().value())
                .sorted(Long::compareUnsigned)
                .limit(MAX_LISTED_REGIONS)
                .map(Long::toUnsignedString)
                .collect(
                        joining(
                                ", ",
                                groups.size() + " regions (",
                                groups.size() > MAX_LISTED_REGIONS ? ", ...)" : ")"));
    }
}
