package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.storage.cas.CasStep;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * A validated transaction or CAS batch. It has at least one step or range.
 *
 * @param ranges the scanned ranges; none is empty
 * @param scanDigest the digest that the ranges must have
 * @param isBatch whether the result has versions instead of a timestamp
 * @param priority has the timestamp under which the transaction has reserved its reads
 */
public record CommitPlan(
        List<CasStep> steps,
        List<KeyRange> ranges,
        long scanDigest,
        boolean isBatch,
        CommitPriority priority) {
    CommitPlan withPriority(CommitPriority other) {
        return new CommitPlan(steps, ranges, scanDigest, isBatch, other);
    }

    /** Returns the lowest key or range start. Its region decides the transaction. */
    public Bytes anchor() {
        return firstKeyIn(KeyRange.ALL).orElseThrow();
    }

    /** Returns the lowest key of the plan that follows a region. */
    Optional<Bytes> firstKeyAfter(KeyRange region) {
        return region.endExclusive().isEmpty()
                ? Optional.empty()
                : firstKeyIn(new KeyRange(region.endExclusive(), Bytes.EMPTY));
    }

    /** Returns the command that prepares the plan's keys and ranges within a region. */
    Command.Prepare partIn(KeyRange region, UUID id, Bytes anchor) {
        return new Command.Prepare(
                id,
                anchor,
                new Command.CasBatch(
                        steps.stream().filter(step -> region.contains(step.key())).toList()),
                rangesIn(region),
                isBatch);
    }

    private Optional<Bytes> firstKeyIn(KeyRange bounds) {
        return Stream.concat(
                        steps.stream().map(CasStep::key).filter(bounds::contains),
                        rangesIn(bounds).stream().map(KeyRange::startInclusive))
                .min(Comparator.naturalOrder());
    }

    private List<KeyRange> rangesIn(KeyRange bounds) {
        return ranges.isEmpty()
                ? ranges
                : ranges.stream().map(bounds::intersect).filter(range -> !range.isEmpty()).toList();
    }
}
