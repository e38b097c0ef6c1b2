package io.flaredb.pd.membership;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.membership.MemberPlanner.Candidate;
import io.flaredb.pd.membership.MemberPlanner.Condition;
import io.flaredb.pd.membership.MemberPlanner.Step;
import io.flaredb.pd.membership.MemberPlanner.Voter;
import io.flaredb.pd.replication.LeaderTerm;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.label.StoreLabels;
import io.flaredb.proto.pd.PdMemberState;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the configured number of healthy members during one leader term. Its timers start with the
 * term, so a new leader waits for the full down time. Not thread-safe.
 */
final class MemberMaintainer {
    private static final Logger LOG = LoggerFactory.getLogger(MemberMaintainer.class);

    /** How long a retry may take to finish an interrupted change before the leader abandons it. */
    private static final Duration JOIN_TIMEOUT = Duration.ofSeconds(30);

    /** How long a new leader waits for the stores in the join list before it considers others. */
    private static final Duration JOIN_LIST_WAIT = Duration.ofSeconds(10);

    /** How long a candidate is skipped after it could not be added. */
    private static final Duration CANDIDATE_BACKOFF = Duration.ofSeconds(5);

    /** A time on the monotonic clock and on the wall clock. */
    private record Moment(long nanos, long millis) {}

    private final PdNode node;
    private final LeaderTerm term;
    private final MemberChanger changer;
    private final List<String> join;
    private final TimeSource clock;
    private final Moment start;
    private final Map<Long, Moment> joiningSince = new HashMap<>();
    private final Map<Long, Moment> unavailableSince = new HashMap<>();
    private final Map<Long, Moment> wipedSince = new HashMap<>();
    private final Map<String, Moment> skippedSince = new HashMap<>();

    MemberMaintainer(PdNode node, LeaderTerm term, List<String> join) {
        this.node = node;
        this.term = term;
        this.changer = new MemberChanger(node, term);
        this.join = join;
        this.clock = node.options().environment().clock();
        this.start = now();
    }

    boolean belongsTo(LeaderTerm other) {
        return term.equals(other);
    }

    /**
     * Records the new addresses of members, raises the cluster version if possible, and adds or
     * removes at most one voter.
     *
     * @return whether the voters have changed
     */
    boolean run(Map<Long, String> movedMembers) {
        movedMembers.forEach(changer::recordAddress);
        changer.raiseClusterVersion();
        List<PdMemberStatus> members = changer.survey();
        track(joiningSince, members, Set.of(PdMemberState.PD_MEMBER_STATE_JOINING));
        track(wipedSince, members, Set.of(PdMemberState.PD_MEMBER_STATE_WIPED));
        track(
                unavailableSince,
                members,
                Set.of(
                        PdMemberState.PD_MEMBER_STATE_WIPED,
                        PdMemberState.PD_MEMBER_STATE_UNREACHABLE));
        joiningSince.forEach((id, since) -> {
            if (hasElapsed(since, JOIN_TIMEOUT)) {
                changer.remove(id);
            }
        });
        int target = term.metadata().current().config().getPdMembers();
        if (target == 0) {
            return false;
        }
        Map<String, StoreStatus> stores = new HashMap<>();
        term.driver().registry().stores().stream()
                .filter(StoreStatus::getPdCandidate)
                .filter(store -> !store.getStore().getAddress().isEmpty())
                .forEach(store -> stores.put(store.getStore().getAddress(), store));
        List<PdMemberStatus> voting =
                members.stream()
                        .filter(member ->
                                member.getState() != PdMemberState.PD_MEMBER_STATE_JOINING)
                        .toList();
        Step step =
                MemberPlanner.next(
                        target,
                        voting.stream()
                                .map(member ->
                                        voter(member, stores.get(member.getMember().getAddress())))
                                .toList(),
                        candidates(stores, voting),
                        this::isAvailable);
        switch (step) {
            case null -> {}
            case Step.Remove(long id) -> changer.remove(id);
            case Step.Add(String address) -> {
                try {
                    changer.add(address);
                } catch (PlacementDriverException.MembershipRejected e) {
                    skippedSince.put(address, now());
                    throw e;
                }
            }
        }
        return step != null;
    }

    /** Keeps the time since which each member has continuously been in one of the states. */
    private void track(
            Map<Long, Moment> since, List<PdMemberStatus> members, Set<PdMemberState> states) {
        List<Long> ids =
                members.stream()
                        .filter(member -> states.contains(member.getState()))
                        .map(member -> member.getMember().getId())
                        .toList();
        since.keySet().retainAll(ids);
        ids.forEach(id -> since.putIfAbsent(id, now()));
    }

    private Voter voter(PdMemberStatus member, @Nullable StoreStatus store) {
        long id = member.getMember().getId();
        return new Voter(id, condition(id, store), store == null ? "" : zoneOf(store));
    }

    private Condition condition(long id, @Nullable StoreStatus store) {
        Moment unavailable = unavailableSince.get(id);
        if (store != null && store.getLifecycle() != StoreLifecycle.STORE_LIFECYCLE_ACTIVE) {
            boolean hasReplicas =
                    term.metadata()
                            .current()
                            .regionsOn(store.getStore().getId())
                            .findAny()
                            .isPresent();
            return unavailable == null && hasReplicas ? Condition.DRAINING : Condition.RETIRED;
        }
        // A node that was started on the wrong directory also looks wiped, but its store cannot
        // register. A later heartbeat therefore proves that the data is gone.
        Moment wiped = wipedSince.get(id);
        boolean hasLostData =
                wiped != null && store != null && store.getLastHeartbeatMs() > wiped.millis();
        return hasLostData
                        || (unavailable != null
                                && hasElapsed(unavailable, node.options().maxStoreDownTime()))
                ? Condition.FAILED
                : Condition.KEEP;
    }

    private List<Candidate> candidates(
            Map<String, StoreStatus> stores, List<PdMemberStatus> voting) {
        skippedSince.values().removeIf(since -> hasElapsed(since, CANDIDATE_BACKOFF));
        Set<String> taken =
                voting.stream()
                        .filter(member -> member.getState() != PdMemberState.PD_MEMBER_STATE_WIPED)
                        .map(member -> member.getMember().getAddress())
                        .collect(Collectors.toSet());
        boolean awaitsJoinList =
                !hasElapsed(start, JOIN_LIST_WAIT)
                        && join.contains(node.advertisedAddress())
                        && !stores.keySet().containsAll(join);
        List<Candidate> candidates = new ArrayList<>();
        stores.forEach((address, store) -> {
            if (isHealthy(store)
                    && !taken.contains(address)
                    && !skippedSince.containsKey(address)
                    && (!awaitsJoinList || join.contains(address))) {
                candidates.add(
                        new Candidate(
                                store.getStore().getId(),
                                address,
                                zoneOf(store),
                                join.contains(address)));
            }
        });
        return candidates;
    }

    private static boolean isHealthy(StoreStatus store) {
        return store.getState() == StoreState.STORE_STATE_UP
                && store.getLifecycle() == StoreLifecycle.STORE_LIFECYCLE_ACTIVE
                && (!store.hasStats() || store.getStats().getWritable());
    }

    private boolean isAvailable(Candidate candidate) {
        boolean isAvailable = changer.isAvailable(candidate.address());
        if (!isAvailable) {
            LOG.debug("{} cannot become a PD member now", candidate.address());
            skippedSince.put(candidate.address(), now());
        }
        return isAvailable;
    }

    private static String zoneOf(StoreStatus store) {
        return store.getLabelsOrDefault(StoreLabels.ZONE, "");
    }

    private Moment now() {
        return new Moment(clock.nanoTime(), clock.currentTimeMillis());
    }

    private boolean hasElapsed(Moment since, Duration duration) {
        return clock.nanoTime() - since.nanos() > duration.toNanos();
    }
}
