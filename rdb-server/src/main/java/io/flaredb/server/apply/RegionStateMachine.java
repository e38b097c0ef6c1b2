package io.flaredb.server.apply;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.ConflictValueBudget;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.Entry;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Applies a region's log to its records: commands are decided here, one after the other, each
 * seeing the effects of those before it, so of two swaps on one version exactly one wins, and the
 * same one on every replica.
 */
public final class RegionStateMachine implements StateMachine<ApplyResult> {
    private final StorageEngine engine;
    private final RegionId id;
    private final KeyRange range;
    private final Description description;
    private final ChecksumResults checks;
    private final ChecksumWorker digests;
    private final long lastBefore; // index of the last entry that this one did not see come

    /** The region's descriptor, kept by who owns the replica. Durable when a method returns. */
    public interface Description {
        /** Of now. Any thread. */
        Region current();

        /** Whom the current one names. Any thread. */
        List<RaftPeer> peers();

        /** Takes a descriptor over if it follows the current one; apply thread only. */
        void follow(Region next);

        /** The replica's records were replaced: takes over that replica's descriptor if newer. */
        void installed(byte[] description);
    }

    /**
     * Goes on with the region's log as it is in the engine now.
     *
     * @param checks gets what checks of this replica come to
     * @param digests the store's
     */
    public RegionStateMachine(
            StorageEngine engine,
            RegionId id,
            KeyRange range,
            Description description,
            ChecksumResults checks,
            ChecksumWorker digests) {
        this.engine = engine;
        this.id = id;
        this.range = range;
        this.description = description;
        this.checks = checks;
        this.digests = digests;
        this.lastBefore = engine.replicas().log(id).lastIndex();
    }

    @Override
    public List<ApplyResult> apply(List<Entry> entries) {
        List<ApplyResult> results = new ArrayList<>(entries.size());
        ConflictValueBudget values = new ConflictValueBudget();
        int next = 0;
        while (next < entries.size()) {
            next = applyUpToCheck(entries, next, values, results);
        }
        return results;
    }

    /** Applies entries in one batch, up to one that needs what is before it to be readable. */
    private int applyUpToCheck(
            List<Entry> entries, int from, ConflictValueBudget values, List<ApplyResult> results) {
        int next = from;
        try (StorageBatch batch = engine.replicas().newBatch()) {
            while (next < entries.size()) {
                Entry entry = entries.get(next++);
                switch (decoded(entry)) {
                    case RaftCommand.ClientCommand write ->
                            results.add(apply(batch, entry.index(), write, values));
                    case RaftCommand.Batch(var parts) -> {
                        batch.share(id, entry.index());
                        prefetch(batch, parts);
                        List<ApplyResult> ends = new ArrayList<>(parts.size());
                        for (RaftCommand.ClientCommand write : parts) {
                            ends.add(apply(batch, entry.index(), write, values));
                        }
                        results.add(new ApplyResult.Batch(ends));
                    }
                    case RaftCommand.ExpireSessions(long beforeMillis) -> {
                        batch.forgetIdle(id, entry.index(), beforeMillis);
                        results.add(new ApplyResult.Done());
                    }
                    case RaftCommand.UpdateRegion(Region region) -> {
                        description.follow(region);
                        results.add(new ApplyResult.Done());
                    }
                    case RaftCommand.ComputeHash(long checkId) -> {
                        batch.commit();
                        checks.follow(checkId, entry.index(), digest(entry.index()));
                        results.add(new ApplyResult.Done());
                        return next;
                    }
                }
            }
            batch.commit();
        }
        return next;
    }

    private static void prefetch(StorageBatch batch, List<RaftCommand.ClientCommand> parts) {
        List<Bytes> keys = new ArrayList<>(parts.size());
        for (RaftCommand.ClientCommand part : parts) {
            if (part instanceof RaftCommand.IdempotentWrite(_, _, Command.CompareAndSwap swap)) {
                keys.add(swap.key());
            }
        }
        if (!keys.isEmpty()) {
            batch.prefetchVersions(keys);
        }
    }

    /** Who has encoded an entry need not decode it. */
    private static RaftCommand decoded(Entry entry) {
        return entry.decoded() instanceof RaftCommand known
                ? known
                : RaftCommandCodec.decode(entry.bytes());
    }

    /**
     * Of the records as of now. A check leaves no trace in the records, so those in the log come
     * again at each start; but who asked for them has gone, and they may be thousands.
     */
    private CompletableFuture<RegionChecksum> digest(long index) {
        return Long.compareUnsigned(index, lastBefore) > 0
                ? digests.start(id, range)
                : CompletableFuture.failedFuture(
                        new ConsistencyCheckException("the replica was started after the check"));
    }

    private ApplyResult apply(
            StorageBatch batch,
            long index,
            RaftCommand.ClientCommand entry,
            ConflictValueBudget values) {
        return switch (entry) {
            case RaftCommand.Write(Command command) ->
                    ended(values, () -> new DedupResult.Applied(batch.apply(id, index, command)));
            case RaftCommand.IdempotentWrite(
                            ClientRequestId request,
                            long nowMillis,
                            Command command) ->
                    ended(values, () -> batch.apply(id, index, request, nowMillis, command));
            case RaftCommand.ResolveWrite(ClientRequestId request, long nowMillis) ->
                    new ApplyResult.Completed(batch.settle(id, index, request, nowMillis));
        };
    }

    private static ApplyResult ended(ConflictValueBudget values, Supplier<DedupResult> write) {
        try {
            return new ApplyResult.Completed(values.bounded(write.get()));
        } catch (IllegalArgumentException e) {
            return new ApplyResult.Rejected(String.valueOf(e.getMessage()));
        }
    }

    @Override
    public KeyRange range() {
        return range;
    }

    @Override
    public byte[] snapshotMetadata() {
        return description.current().toByteArray();
    }

    @Override
    public List<RaftPeer> lastKnownPeers() {
        return description.peers();
    }

    @Override
    public void onSnapshotInstalled(byte[] installed) {
        description.installed(installed);
    }
}
