package io.flaredb.it.simulation.cluster;

import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.raft.SimulatedHost;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.ApplyState;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/** Checks after every applied entry that the replicas agree, and that no key has two owners. */
final class ApplyChecker implements SimulatedHost.ApplyListener {
    private record Position(RegionId region, long index) {}

    private final World world;
    private final Map<Position, Object> results = new HashMap<>();

    /** The state of each region on its most advanced replica. */
    private final Map<RegionId, ApplyState> latest = new LinkedHashMap<>();

    ApplyChecker(World world) {
        this.world = world;
    }

    @Override
    public void onApplied(RegionId region, long index, Object result, ApplyState after) {
        Object first = results.putIfAbsent(new Position(region, index), withoutDetails(result));
        if (first == null) {
            count(result);
        } else if (!first.equals(withoutDetails(result))) {
            world.fail(
                    "entry %d of region %s has the results %s and %s"
                            .formatted(index, region, first, result));
        }
        ApplyState before = latest.getOrDefault(region, ApplyState.NONE);
        if (after.appliedIndex() > before.appliedIndex()) {
            latest.put(region, after);
            if (!after.bounds().equals(before.bounds())
                    || after.mergePhase() != before.mergePhase()) {
                onRangeChanged(region, before, after);
            }
        }
    }

    /** The details of an extension's result depend on the size of the replica's batch. */
    private static Object withoutDetails(Object result) {
        return switch (result) {
            case ApplyResult.Batch(var parts) ->
                    parts.stream().map(ApplyChecker::withoutDetails).toList();
            case ApplyResult.Completed(DedupResult.Applied(CommandResult.Opaque opaque)) ->
                    opaque.retained();
            default -> result;
        };
    }

    private void count(Object result) {
        switch (result) {
            case ApplyResult.Batch(var parts) -> parts.forEach(this::count);
            case ApplyResult.Completed(DedupResult.Duplicate _) ->
                    world.reached("entry deduplicated");
            case ApplyResult.WrongRange() -> world.reached("entry has an old epoch");
            case ApplyResult.Blocked blocked -> world.reached("entry blocked");
            default -> {}
        }
    }

    private void onRangeChanged(RegionId region, ApplyState before, ApplyState after) {
        KeyRange range = after.bounds().range();
        KeyRange previous = before.rangeOr(range);
        world.trace(
                "checker",
                "region %s is [%s, %s) at index %d, version %d, merge phase %s"
                        .formatted(
                                region,
                                range.startInclusive(),
                                range.endExclusive(),
                                after.appliedIndex(),
                                after.bounds().version(),
                                after.mergePhase()));
        if (!range.equals(previous)) {
            world.reached(
                    range.intersect(previous).equals(range) ? "region split" : "region merged");
        }
        latest.forEach((other, state) -> {
            if (!other.equals(region)
                    && !state.mergePhase().isFrozen()
                    && !after.mergePhase().isFrozen()
                    && !state.bounds().range().intersect(range).isEmpty()) {
                world.fail("regions %s and %s own the same keys".formatted(region, other));
            }
        });
    }
}
