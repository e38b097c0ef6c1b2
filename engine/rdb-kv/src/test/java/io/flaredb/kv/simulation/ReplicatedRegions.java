package io.flaredb.kv.simulation;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine.CommittedEntry;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.MergePhase;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Replicates each region's committed log to three stores. One store at a time leads all regions and
 * applies each entry immediately. The other stores lag, and must reproduce the leader's results and
 * checksums.
 */
final class ReplicatedRegions implements AutoCloseable {
    private record LoggedEntry(CommittedEntry entry, ApplyResult result, @Nullable Long checksum) {}

    /** The stores cache no session, a few sessions and all of them. */
    private static final List<Long> SESSION_CACHE_BYTES = List.of(0L, 4_096L, Long.MAX_VALUE);

    private final SeededChooser choose;
    private final SimulationTrace trace;
    private final List<ScriptedStore> stores;
    private final Map<RegionId, List<LoggedEntry>> logs = new HashMap<>();
    private final Map<RegionId, Long> regionMillis = new TreeMap<>();
    private ScriptedStore leader;
    private long nowMillis = 1;

    ReplicatedRegions(Path directory, SeededChooser choose, SimulationTrace trace) {
        this.choose = choose;
        this.trace = trace;
        stores =
                IntStream.rangeClosed(1, 3)
                        .mapToObj(id ->
                                new ScriptedStore(
                                        directory.resolve("store-" + id),
                                        SESSION_CACHE_BYTES.get(id - 1)))
                        .toList();
        leader = stores.getFirst();
        logs.put(ScriptedStore.FIRST_REGION, new ArrayList<>());
        regionMillis.put(ScriptedStore.FIRST_REGION, nowMillis);
    }

    ScriptedStore leader() {
        return leader;
    }

    List<RegionId> regions() {
        return leader.regions();
    }

    TransactionTable transactions(RegionId region) {
        return leader.machine(region).transactions();
    }

    RegionId ownerOf(Bytes key) {
        List<RegionId> owners = leader.overlapping(new KeyRange(key, key.next()));
        assertThat(owners).as("owners of %s", key).hasSize(1);
        return owners.getFirst();
    }

    long nowMillis() {
        return nowMillis;
    }

    /** Advances the time by 1 ms. Region clocks pause at different rates, but never run fast. */
    void tick() {
        nowMillis++;
        regionMillis.replaceAll(
                (region, millis) -> choose.below(4) < region.value() % 3 ? millis : millis + 1);
    }

    private List<LoggedEntry> log(RegionId region) {
        return requireNonNull(logs.get(region));
    }

    ApplyResult commit(RegionId region, RaftCommand command) {
        return commit(region, leader.epoch(region), command);
    }

    /** Appends a command that was proposed in {@code epoch}, and applies it on the leader. */
    ApplyResult commit(RegionId region, long epoch, RaftCommand command) {
        List<LoggedEntry> log = log(region);
        long index = log.size() + 1L;
        long millis = requireNonNull(regionMillis.get(region));
        RaftCommand proposed = new RaftCommand.InEpoch(epoch, command);
        if (command.needsStamp()) {
            proposed = new RaftCommand.Stamped(millis, proposed);
        }
        trace.add(
                "%d ms: region %s, epoch %d, entry %d: %s"
                        .formatted(nowMillis, region, epoch, index, command));
        ApplyResult result =
                leader.machine(region)
                        .apply(List.of(new CommittedEntry(index, proposed)), leader)
                        .getFirst();
        Long checksum = choose.oneIn(5) ? leader.checksum(region) : null; // sampled to save time
        trace.add("  " + result + (checksum == null ? "" : ", checksum %x".formatted(checksum)));
        RaftCommand decoded = RaftCommandCodec.decode(RaftCommandCodec.encode(proposed));
        log.add(new LoggedEntry(new CommittedEntry(index, decoded), result, checksum));
        if (command instanceof RaftCommand.Split split && result instanceof ApplyResult.Done) {
            logs.put(split.child(), new ArrayList<>(log)); // the child continues the indexes
            regionMillis.put(split.child(), millis);
        }
        return result;
    }

    /** Applies some of the entries that one replica lacks. */
    void replicate() {
        ScriptedStore store = choose.oneOf(stores);
        apply(store, choose.oneOf(store.regions()), 1 + choose.below(40));
    }

    private void apply(ScriptedStore store, RegionId region, int maxEntries) {
        int applied = (int) store.engine().appliedIndex(region);
        List<LoggedEntry> missing = log(region).stream().skip(applied).limit(maxEntries).toList();
        if (missing.isEmpty() || store.phase(region) == MergePhase.MERGED) {
            return;
        }
        int batchSize = 1 + choose.below(30);
        trace.add(
                "%s applies region %s to entry %d in batches of %d"
                        .formatted(store, region, applied + missing.size(), batchSize));
        for (int from = 0; from < missing.size(); from += batchSize) {
            List<LoggedEntry> batch =
                    missing.subList(from, Math.min(from + batchSize, missing.size()));
            List<CommittedEntry> entries = batch.stream().map(LoggedEntry::entry).toList();
            assertThat(store.machine(region).apply(entries, store))
                    .as("results from entry %d", entries.getFirst().index())
                    .isEqualTo(batch.stream().map(LoggedEntry::result).toList());
            Long checksum = batch.getLast().checksum();
            if (checksum != null) {
                checkReplica(store, region, checksum);
            }
        }
    }

    private static void checkReplica(ScriptedStore store, RegionId region, long checksum) {
        assertThat(store.checksum(region))
                .as("checksum of region %s on %s", region, store)
                .isEqualTo(checksum);
        assertThat(store.overlapping(store.range(region)))
                .as("owners of a range on %s", store)
                .containsExactly(region);
    }

    void installSnapshot() {
        ScriptedStore store = choose.oneOf(stores.stream().filter(each -> each != leader).toList());
        List<RegionId> outdated =
                regions().stream()
                        .filter(region -> store.epoch(region) < leader.epoch(region))
                        .toList();
        RegionId region = choose.oneOf(outdated.isEmpty() ? regions() : outdated);
        boolean accepts =
                store.regions().contains(region)
                        ? !store.phase(region).isFrozen() || outdated.contains(region)
                        : store.overlapping(leader.range(region)).isEmpty();
        if (accepts) {
            installSnapshot(store, region);
        }
    }

    private void installSnapshot(ScriptedStore store, RegionId region) {
        trace.add("%s installs a snapshot of region %s".formatted(store, region));
        int replicas = store.regions().size();
        store.installSnapshot(region, leader);
        trace.countIf(store.regions().size() > replicas, RareState.SNAPSHOT_SKIPPED_SPLIT);
        trace.countIf(store.regions().size() < replicas, RareState.SNAPSHOT_SKIPPED_MERGE);
        trace.countIf(transactions(region).hasLocks(), RareState.SNAPSHOT_WITH_LOCKS);
        checkReplica(store, region, leader.checksum(region));
    }

    /** Crashes a store. The leader replays its logs immediately, and a follower does so later. */
    void crash() {
        ScriptedStore store = choose.oneOf(stores);
        trace.add(store + " crashes");
        trace.countIf(store.crash(), RareState.CRASH_LOST_ENTRIES);
        if (store == leader) {
            applyAll(store);
        }
    }

    void changeLeader() {
        ScriptedStore next = choose.oneOf(stores);
        catchUp(next);
        leader = next;
        trace.add(leader + " leads");
    }

    /** Makes both regions durable on every store, which a merge requires before its commit. */
    void flushForMerge(RegionId target, RegionId source) {
        List<RegionId> both = List.of(target, source);
        for (ScriptedStore store : stores) {
            if (!store.regions().containsAll(both)) {
                catchUp(store);
            }
            both.forEach(region -> apply(store, region, Integer.MAX_VALUE));
            store.engine().replicas().flush();
        }
    }

    private void applyAll(ScriptedStore store) {
        List<RegionId> known;
        do {
            known = store.regions();
            known.forEach(region -> apply(store, region, Integer.MAX_VALUE));
        } while (!store.regions().equals(known));
    }

    private void catchUp(ScriptedStore store) {
        applyAll(store);
        store.destroyMergedSources(regions());
        for (RegionId region : regions()) {
            if (!store.regions().contains(region)) {
                installSnapshot(store, region);
            }
            checkReplica(store, region, leader.checksum(region));
        }
    }

    void checkConvergence() {
        stores.forEach(this::catchUp);
    }

    @Override
    public void close() {
        stores.forEach(ScriptedStore::close);
    }
}
