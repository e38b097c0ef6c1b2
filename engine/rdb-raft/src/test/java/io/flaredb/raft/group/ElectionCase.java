package io.flaredb.raft.group;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.LongStream;

/**
 * One case of {@link ElectionMatrixTest}: a configuration change that stops at some stage, and the
 * member that dies afterwards. Stage 0 is the initial configuration. Each addition or removal has
 * two more stages, the joint configuration and the final one.
 *
 * @param stages the last stage that each peer receives
 * @param inherited whether {@link #predecessor} begins the last step, and {@link #LEADER} takes it
 *     over before the joint entry is committed
 * @param victim the peer that dies, or {@link #NONE}. A surviving leader restarts
 */
record ElectionCase(Change change, Map<Long, Integer> stages, boolean inherited, long victim) {
    static final long LEADER = 1;
    static final long NONE = 0;

    private static final List<Change> CHANGES =
            List.of(
                    new Change(1, true, NONE),
                    new Change(2, true, NONE),
                    new Change(3, true, NONE),
                    new Change(2, false, LEADER),
                    new Change(2, false, 2),
                    new Change(3, false, LEADER),
                    new Change(3, false, 2),
                    new Change(4, false, LEADER),
                    new Change(4, false, 2),
                    new Change(3, true, LEADER),
                    new Change(3, true, 2));

    /** A configuration. It is joint if it has old voters. */
    record Voters(Set<Long> current, Set<Long> old) {
        boolean hasQuorum(Predicate<Long> agrees) {
            return hasMajority(current, agrees) && (old.isEmpty() || hasMajority(old, agrees));
        }

        private static boolean hasMajority(Set<Long> voters, Predicate<Long> agrees) {
            return voters.stream().filter(agrees).count() > voters.size() / 2;
        }
    }

    /** Adds a peer to the peers 1 to {@code size}, removes one, or does both in that order. */
    record Change(int size, boolean adds, long removed) {
        long added() {
            return adds ? size + 1 : NONE;
        }

        List<Long> peers() {
            return LongStream.rangeClosed(1, Math.max(size, added())).boxed().toList();
        }

        /** Returns the configuration of each stage. */
        List<Voters> configurations() {
            Set<Long> voters = new TreeSet<>(peers().subList(0, size));
            List<Voters> all = new ArrayList<>(List.of(new Voters(Set.copyOf(voters), Set.of())));
            if (adds) {
                voters.add(added());
                addStep(all, Set.copyOf(voters));
            }
            if (voters.remove(removed)) {
                addStep(all, Set.copyOf(voters));
            }
            return all;
        }

        private static void addStep(List<Voters> all, Set<Long> next) {
            all.add(new Voters(next, all.getLast().current()));
            all.add(new Voters(next, Set.of()));
        }

        int lastJointStage() {
            return configurations().size() - 2;
        }
    }

    /** Returns every reachable case in which a majority of the effective configuration survives. */
    static List<ElectionCase> all() {
        Set<ElectionCase> cases = new LinkedHashSet<>();
        for (Change change : CHANGES) {
            for (Map<Long, Integer> stages : distributions(change)) {
                for (long victim = NONE; victim <= stages.size(); victim++) {
                    cases.add(new ElectionCase(change, stages, false, victim));
                    cases.add(new ElectionCase(change, stages, true, victim));
                }
            }
        }
        Set<Object> seen = new HashSet<>();
        return cases.stream()
                .filter(each -> each.isReachable() && each.hasLiveMajority())
                .filter(each -> seen.add(each.withoutPeerIds()))
                .toList();
    }

    private static List<Map<Long, Integer>> distributions(Change change) {
        List<Map<Long, Integer>> all = List.of(Map.of());
        for (long peer : change.peers()) {
            List<Map<Long, Integer>> extended = new ArrayList<>();
            for (Map<Long, Integer> others : all) {
                for (int stage = 0; stage < change.configurations().size(); stage++) {
                    Map<Long, Integer> stages = new TreeMap<>(others);
                    stages.put(peer, stage);
                    extended.add(stages);
                }
            }
            all = extended;
        }
        return all;
    }

    /** Two cases are the same if they differ only in the IDs of peers with the same role. */
    private Object withoutPeerIds() {
        return List.of(
                change,
                inherited,
                change.peers().stream()
                        .map(peer ->
                                List.of(
                                        stageOf(peer),
                                        peer == LEADER,
                                        peer == victim,
                                        peer == change.added(),
                                        peer == change.removed(),
                                        inherited && peer == predecessor()))
                        .collect(Collectors.toSet()));
    }

    /** The leader proceeds to the first stage that it cannot commit. */
    private boolean isReachable() {
        int reached = 1;
        while (reached <= change.lastJointStage() && isCommitted(reached)) {
            reached++;
        }
        int last = reached;
        return stageOf(LEADER) == last
                && stages.values().stream().allMatch(stage -> stage <= last)
                // A replacement that stops earlier is the same as an addition.
                && last >= change.lastJointStage()
                && (!inherited
                        || (predecessor() != LEADER
                                && stageOf(predecessor()) >= change.lastJointStage()));
    }

    /** The effective configuration is the latest one that a survivor has. */
    private boolean hasLiveMajority() {
        return survivors().stream()
                .map(this::stageOf)
                .max(Comparator.naturalOrder())
                .map(change.configurations()::get)
                .filter(voters -> voters.hasQuorum(peer -> peer != victim))
                .isPresent();
    }

    long predecessor() {
        return change.size();
    }

    int stageOf(long peer) {
        return stages.getOrDefault(peer, 0);
    }

    boolean isCommitted(int stage) {
        return change.configurations().get(stage).hasQuorum(peer -> stageOf(peer) >= stage);
    }

    boolean isComplete() {
        return isCommitted(change.lastJointStage() + 1);
    }

    List<Long> survivors() {
        return change.peers().stream().filter(peer -> peer != victim).toList();
    }
}
