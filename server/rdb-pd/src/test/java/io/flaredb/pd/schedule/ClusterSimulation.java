package io.flaredb.pd.schedule;

import io.flaredb.pd.schedule.Step.AddReplica;
import io.flaredb.pd.schedule.Step.MoveReplica;
import io.flaredb.pd.schedule.Step.RemoveReplica;
import io.flaredb.pd.schedule.Step.TransferLeader;
import io.flaredb.proto.pd.StoreState;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IntSummaryStatistics;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A deterministic model of a cluster that executes the schedulers' steps with random delays and
 * failures. It checks each step against the safety rules when the step is issued.
 */
final class ClusterSimulation {
    /** The rounds for which a stopped store is disconnected before it is down. */
    static final int DOWN_AFTER = 10;

    /** The rounds after a restart during which a store's replicas do not respond yet. */
    private static final int CATCH_UP = 2;

    /** A store is flapping if its last two starts are both within this many rounds. */
    private static final int FLAP_WINDOW = 40;

    private static final double STEP_FAILURE_RATE = 0.05;

    static final class SimulatedStore {
        final long id;
        final String zone;
        boolean running = true;
        boolean writable = true;
        boolean decommissioning;
        long successor;
        int stoppedAt;
        int startedAt = -FLAP_WINDOW;
        int previousStart = -FLAP_WINDOW;

        SimulatedStore(long id, String zone) {
            this.id = id;
            this.zone = zone;
        }
    }

    private static final class RunningStep {
        final Step step;
        int due;

        RunningStep(Step step, int due) {
            this.step = step;
            this.due = due;
        }
    }

    final List<SimulatedStore> stores = new ArrayList<>();
    final List<RegionView> regions = new ArrayList<>();
    final Random random;
    final int replicas;
    int round;
    int replicaSteps;
    int transfers;

    /** The finished balancing moves that returned a replica to a store that it had left. */
    int reversals;

    private final long seed;
    private final StepLimits limits;
    private final Map<Long, RunningStep> inFlight = new LinkedHashMap<>();
    private final Set<List<Long>> vacated = new HashSet<>();
    private int lastLivenessChange = -FLAP_WINDOW;

    ClusterSimulation(long seed, int replicas, StepLimits limits) {
        this.seed = seed;
        this.random = new Random(seed);
        this.replicas = replicas;
        this.limits = limits;
    }

    SimulatedStore addStore(String zone) {
        var store = new SimulatedStore(stores.size() + 1L, zone);
        stores.add(store);
        return store;
    }

    /** Adds regions on random stores, without regard to zones. The lowest store leads. */
    void addRegions(int count) {
        for (int i = 0; i < count; i++) {
            List<Long> chosen =
                    random.longs(1, stores.size() + 1L)
                            .distinct()
                            .limit(replicas)
                            .sorted()
                            .boxed()
                            .toList();
            regions.add(
                    new RegionView(
                            regions.size(),
                            chosen,
                            chosen.getFirst(),
                            Set.of(),
                            new RegionLoad(0, true, 0),
                            false));
        }
    }

    void stop(SimulatedStore store) {
        if (store.running) {
            store.running = false;
            store.stoppedAt = round;
            lastLivenessChange = round;
        }
    }

    void start(SimulatedStore store) {
        if (!store.running) {
            store.running = true;
            store.previousStart = store.startedAt;
            store.startedAt = round;
            lastLivenessChange = round;
        }
    }

    /** Runs until nothing is in flight or planned and no store's state is about to change. */
    void converge(int maxRounds) {
        int deadline = round + maxRounds;
        do {
            check(round < deadline, "no convergence", maxRounds + " rounds");
            advance();
        } while (!inFlight.isEmpty() || round <= lastLivenessChange + FLAP_WINDOW);
    }

    /** Runs one round: elections, progress of the steps in flight, and one plan. */
    void advance() {
        round++;
        if (round <= lastLivenessChange + CATCH_UP + 1) {
            regions.replaceAll(region -> observe(region.id(), region.stores(), region.leader()));
        }
        inFlight.values().removeIf(running -> running.due <= round && execute(running));
        var view =
                new ClusterView(
                        stores.stream().map(this::view).toList(),
                        regions,
                        inFlight.values().stream().map(running -> running.step).toList(),
                        replicas,
                        false,
                        Set.of(),
                        limits,
                        0);
        for (Step step : Schedulers.plan(view)) {
            checkSafety(step);
            inFlight.put(step.regionId(), new RunningStep(step, round + 1 + random.nextInt(3)));
        }
        checkLimits();
    }

    private StoreView view(SimulatedStore store) {
        StoreState stopped =
                round - store.stoppedAt > DOWN_AFTER
                        ? StoreState.STORE_STATE_DOWN
                        : StoreState.STORE_STATE_DISCONNECTED;
        return new StoreView(
                store.id,
                store.running ? StoreState.STORE_STATE_UP : stopped,
                store.zone,
                store.writable,
                store.decommissioning,
                store.successor,
                round - store.previousStart < FLAP_WINDOW,
                new DiskUsage(0, 0));
    }

    SimulatedStore store(long id) {
        return stores.get((int) id - 1);
    }

    private boolean responds(long storeId) {
        SimulatedStore store = store(storeId);
        return store.running && round - store.startedAt > CATCH_UP;
    }

    private boolean hasMajority(List<Long> members) {
        return members.stream().filter(this::responds).count() > members.size() / 2;
    }

    /** Returns a region as its leader would report it, after an election if it needs one. */
    private RegionView observe(long id, List<Long> members, long leader) {
        List<Long> responsive = members.stream().filter(this::responds).toList();
        if (!hasMajority(members)) {
            return new RegionView(id, members, 0, Set.of(), new RegionLoad(0, true, 0), false);
        }
        return new RegionView(
                id,
                members,
                responsive.contains(leader)
                        ? leader
                        : responsive.get(random.nextInt(responsive.size())),
                members.stream().filter(store -> !responds(store)).collect(Collectors.toSet()),
                new RegionLoad(0, true, 0),
                false);
    }

    /** Executes the next stage of a step. Returns whether the step has finished or failed. */
    private boolean execute(RunningStep running) {
        RegionView region = regions.get((int) running.step.regionId());
        boolean fails = region.leader() == 0 || random.nextDouble() < STEP_FAILURE_RATE;
        switch (running.step) {
            case TransferLeader transfer -> {
                if (!fails && responds(transfer.to())) {
                    transfers++;
                    update(region, region.stores(), transfer.to());
                }
            }
            case Step.Merge merge -> check(false, "a merge although merging is disabled", merge);
            case AddReplica add -> {
                if (!fails && responds(add.to())) {
                    replicaSteps++;
                    add(region, add.to());
                }
            }
            case RemoveReplica remove -> {
                if (!fails && remove(region, remove.from())) {
                    replicaSteps++;
                }
            }
            case MoveReplica move -> {
                if (region.stores().contains(move.to())) {
                    // Once the replica has been added, the removal is retried until it succeeds.
                    return !fails && remove(region, move.from()) && finished(move);
                }
                if (!fails && responds(move.to())) {
                    add(region, move.to());
                    running.due = round + 1;
                    return false;
                }
            }
        }
        return true;
    }

    private boolean finished(MoveReplica move) {
        replicaSteps++;
        vacated.add(List.of(move.regionId(), move.from()));
        if (move.scheduler() == SchedulerKind.BALANCE_REPLICAS
                && vacated.contains(List.of(move.regionId(), move.to()))) {
            reversals++;
        }
        return true;
    }

    private void add(RegionView region, long store) {
        update(region, with(region.stores(), store), region.leader());
    }

    private boolean remove(RegionView region, long store) {
        List<Long> remaining = without(region.stores(), store);
        if (!hasMajority(remaining)) {
            return false;
        }
        update(region, remaining, region.leader());
        return true;
    }

    private void update(RegionView region, List<Long> members, long leader) {
        regions.set((int) region.id(), observe(region.id(), members, leader));
    }

    static List<Long> with(List<Long> members, long store) {
        var result = new ArrayList<>(members);
        result.add(store);
        return result;
    }

    private static List<Long> without(List<Long> members, long store) {
        return members.stream().filter(member -> member != store).toList();
    }

    private void checkSafety(Step step) {
        RegionView region = regions.get((int) step.regionId());
        check(!inFlight.containsKey(region.id()), "a second step for a region", step);
        check(region.leader() != 0, "a step for a region without a leader", step);
        if (step.scheduler() != SchedulerKind.REPAIR) {
            check(region.unresponsive().isEmpty(), "balancing of an unhealthy region", step);
        }
        switch (step) {
            case Step.Merge merge -> check(false, "a merge although merging is disabled", merge);
            case AddReplica add -> checkNewReplica(region, add.to(), step);
            case MoveReplica move -> {
                checkNewReplica(region, move.to(), step);
                check(region.stores().contains(move.from()), "no such replica", step);
                List<Long> after = without(with(region.stores(), move.to()), move.from());
                // A store that has just started responds as soon as it has the new replica.
                check(hasMajority(after) || !responds(move.to()), "loss of the majority", step);
                if (step.scheduler() != SchedulerKind.REPAIR) {
                    check(zoneScore(after) <= zoneScore(region.stores()), "fewer zones", step);
                }
            }
            case RemoveReplica remove -> {
                List<Long> after = without(region.stores(), remove.from());
                check(after.size() >= replicas, "too few replicas", step);
                check(hasMajority(after), "loss of the majority", step);
                check(remove.from() != region.leader(), "removal of the leader", step);
            }
            case TransferLeader transfer -> {
                checkTarget(transfer.to(), step);
                check(transfer.from() == region.leader(), "not the leader", step);
                check(region.stores().contains(transfer.to()), "no such replica", step);
                check(responds(transfer.to()), "an unresponsive leader", step);
            }
        }
    }

    private void checkNewReplica(RegionView region, long store, Step step) {
        checkTarget(store, step);
        check(!region.stores().contains(store), "two replicas on a store", step);
    }

    private void checkTarget(long id, Step step) {
        SimulatedStore store = store(id);
        check(store.running && store.writable && !store.decommissioning, "an unfit target", step);
    }

    private void checkLimits() {
        Map<Long, Integer> incoming = new HashMap<>();
        int total = 0;
        int copied = 0;
        for (RunningStep running : inFlight.values()) {
            if (running.step instanceof MoveReplica move
                    && regions.get((int) move.regionId()).stores().contains(move.to())) {
                copied++;
                continue;
            }
            total += running.step instanceof TransferLeader ? 0 : 1;
            if (running.step instanceof MoveReplica move) {
                int count = incoming.merge(move.to(), 1, Integer::sum);
                check(count <= limits.replicaStepsPerStore(), "too many steps for a store", move);
            }
        }
        check(total <= limits.replicaSteps(), "too many replica steps", total);
        check(
                inFlight.size() - total - copied <= limits.transfers(),
                "too many transfers",
                inFlight.size());
    }

    private void check(boolean condition, String violation, Object subject) {
        if (!condition) {
            throw new AssertionError(
                    "seed %d, round %d: %s: %s".formatted(seed, round, violation, subject));
        }
    }

    /** Returns the number of pairs of replicas that share a zone. */
    int zoneScore(List<Long> members) {
        int pairs = 0;
        for (long a : members) {
            for (long b : members) {
                String zone = store(a).zone;
                pairs += a < b && !zone.isEmpty() && zone.equals(store(b).zone) ? 1 : 0;
            }
        }
        return pairs;
    }

    /** Returns the stores that should hold replicas. */
    List<SimulatedStore> activeStores() {
        return stores.stream().filter(store -> store.running && !store.decommissioning).toList();
    }

    IntSummaryStatistics replicaCounts(List<SimulatedStore> among) {
        int[] counts = new int[stores.size() + 1];
        regions.forEach(region -> region.stores().forEach(id -> counts[id.intValue()]++));
        return among.stream().mapToInt(store -> counts[(int) store.id]).summaryStatistics();
    }

    IntSummaryStatistics leaderCounts(List<SimulatedStore> among) {
        int[] counts = new int[stores.size() + 1];
        regions.forEach(region -> counts[(int) region.leader()]++);
        return among.stream().mapToInt(store -> counts[(int) store.id]).summaryStatistics();
    }
}
