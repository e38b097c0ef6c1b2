package io.flaredb.pd.membership;

import io.flaredb.pd.metadata.MemberList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Chooses the next automatic membership change. A pure function of its arguments. */
final class MemberPlanner {
    /** What the leader knows about a voter and about the store in the same process. */
    enum Condition {
        /** The voter is up, or has been unavailable for less than the down time. */
        KEEP,
        /** The voter has exceeded the down time, or has lost its data. */
        FAILED,
        /** The voter is up, and its store is being decommissioned and still has replicas. */
        DRAINING,
        /** Its store is being decommissioned, and has no replicas left or is unavailable. */
        RETIRED
    }

    record Voter(long id, Condition condition, String zone) {}

    /** A store whose process can become a member. */
    record Candidate(long storeId, String address, String zone, boolean isInJoinList) {}

    sealed interface Step {
        record Add(String address) implements Step {}

        record Remove(long memberId) implements Step {}
    }

    private MemberPlanner() {}

    /**
     * Returns the next step, or null if there is none.
     *
     * <p>A failed voter is removed before its replacement is added, because a fourth voter would
     * raise the quorum to three. A running voter is removed afterwards. Healthy voters above the
     * target are kept. A retired voter stays until it is replaced if it is the last voter or one of
     * three.
     *
     * @param isAvailable tests a candidate just before it is chosen
     */
    static @Nullable Step next(
            int target,
            List<Voter> voters,
            List<Candidate> candidates,
            Predicate<Candidate> isAvailable) {
        List<Voter> kept =
                voters.stream().filter(voter -> voter.condition() == Condition.KEEP).toList();
        boolean isComplete = kept.size() >= target;
        Candidate candidate =
                isComplete
                        ? null
                        : candidates.stream()
                                .sorted(preference(kept))
                                .filter(isAvailable)
                                .findFirst()
                                .orElse(null);
        Step removeFailed = removeFirst(voters, Condition.FAILED);
        if (removeFailed != null && (isComplete || candidate != null)) {
            return removeFailed;
        }
        if (candidate != null) {
            return new Step.Add(candidate.address());
        }
        boolean needsReplacement =
                kept.isEmpty()
                        || (!isComplete && voters.size() == MemberList.MIN_FAULT_TOLERANT_SIZE);
        Step removeRetired = needsReplacement ? null : removeFirst(voters, Condition.RETIRED);
        return removeRetired == null && isComplete
                ? removeFirst(voters, Condition.DRAINING)
                : removeRetired;
    }

    private static Comparator<Candidate> preference(List<Voter> kept) {
        return Comparator.comparing((Candidate candidate) -> !candidate.isInJoinList())
                .thenComparingLong(candidate ->
                        kept.stream()
                                .filter(voter -> voter.zone().equals(candidate.zone()))
                                .count())
                .thenComparing(Candidate::storeId, Long::compareUnsigned);
    }

    private static @Nullable Step removeFirst(List<Voter> voters, Condition condition) {
        return voters.stream()
                .filter(voter -> voter.condition() == condition)
                .findFirst()
                .map(voter -> new Step.Remove(voter.id()))
                .orElse(null);
    }
}
