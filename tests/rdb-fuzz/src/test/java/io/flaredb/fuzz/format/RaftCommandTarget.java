package io.flaredb.fuzz.format;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.kv.command.WallTime;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.RegionBounds;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes the commands in the Raft log. An input is corrupt, or it encodes to the same bytes again
 * and the state machine applies it without an exception.
 */
public final class RaftCommandTarget implements FuzzTarget, KvStateMachine.AdminHandler {
    private static final int INPUTS_PER_ENGINE = 5_000;

    private final Path directory;
    private @Nullable StorageEngine engine;
    private @Nullable KvStateMachine machine;
    private long index;

    public RaftCommandTarget(Path directory) {
        this.directory = directory.resolve("store");
    }

    @Override
    public List<byte[]> seeds() {
        Bytes key = Bytes.utf8("key");
        Bytes value = Bytes.utf8("value");
        KeyRange range = new KeyRange(Bytes.utf8("a"), Bytes.utf8("z"));
        Bytes lease = Bytes.wrap(new byte[ExpiryLimits.LEASE_ID_BYTES]);
        ExpiryChange ttl = new ExpiryChange.After(9);
        ClientRequestId id = new ClientRequestId(1, 2, 3, 1, ClientRequestId.NO_OWNER);
        List<RaftCommand.ClientCommand> writes = new ArrayList<>();
        ClientRequestId owned = new ClientRequestId(1, 2, 3, 1, 4);
        writes.add(new RaftCommand.IdempotentWrite(owned, 5, new Command.RawDelete(key)));
        writes.add(new RaftCommand.ResolveWrite(owned, 5));
        for (Command command :
                List.of(
                        new Command.RawPut(key, value),
                        new Command.RawDelete(key),
                        new Command.RawPutAll(List.of(new RawEntry(key, value))),
                        new Command.RawDeleteRange(range),
                        new Command.CasPut(key, value, ExpiryChange.KEEP),
                        new Command.CasIncrement(Bytes.utf8("counter"), 1, ExpiryChange.KEEP),
                        new Command.CompareAndSwap(key, 1, value, ExpiryChange.KEEP),
                        new Command.CompareAndDelete(key, 2),
                        new Command.CasPut(key, value, ttl),
                        new Command.CasIncrement(value, 1, ExpiryChange.CLEAR),
                        new Command.CompareAndSwap(key, 0, value, new ExpiryChange.Attach(lease)),
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Put(key, value, ttl),
                                        new CasStep.Swap(value, 0, value, ttl))),
                        new Command.RejectEndedLease(lease),
                        new Command.GrantLease(0, 9, 1, 2, "user", false),
                        new Command.RenewLeases(List.of(lease), "user"),
                        new Command.RevokeLease(lease, null, false),
                        new Command.RevokeLease(lease, null, true),
                        new Command.AddLeaseRanges(
                                List.of(
                                        new Command.AddLeaseRanges.Addition(
                                                lease, List.of(KeyRange.ALL)))),
                        new Command.DeleteEndedLeases(List.of(lease)),
                        new Command.ExpireLeases(List.of(lease), new Outage(9, 2), false),
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Swap(key, 0, value, ExpiryChange.KEEP),
                                        new CasStep.Delete(value, 1),
                                        new CasStep.Check(Bytes.utf8("c"), 0))),
                        new Command.CasDeleteRange(range))) {
            writes.add(new RaftCommand.Write(command));
            writes.add(new RaftCommand.IdempotentWrite(id, 4, command));
        }
        writes.add(new RaftCommand.ResolveWrite(id, 4));
        List<RaftCommand> commands = new ArrayList<>(writes);
        commands.add(new RaftCommand.Batch(writes.subList(0, 2)));
        commands.add(new RaftCommand.ExpireSessions(5));
        commands.add(new RaftCommand.UpdateRegion(value));
        commands.add(new RaftCommand.InEpoch(1, writes.getFirst()));
        commands.add(new RaftCommand.ChangeRange(new RegionBounds(2, KeyRange.ALL)));
        commands.add(
                new RaftCommand.InheritDeadlineOffsets(
                        new DeadlineOffsets(
                                new TreeMap<>(
                                        Map.of(
                                                Bytes.utf8("m"),
                                                new DeadlineOffsets.Offset(-5, 7))))));
        commands.add(new RaftCommand.ComputeHash(6));
        commands.add(new RaftCommand.Merge(RaftCommand.Merge.Step.ABORT, MergeSource.NONE));
        commands.add(new RaftCommand.RaiseVersionBase(7));
        commands.add(new RaftCommand.MarkWatched());
        commands.add(
                new RaftCommand.Cut(
                        7,
                        KeyRange.startingWith(Bytes.utf8("app/")),
                        List.of(new SnapshotHandle("alice", 1, 1_000, false))));
        commands.add(new RaftCommand.UpdatePin(7, "alice", 1, true));
        commands.add(new RaftCommand.RenewVersions(List.of(key, value)));
        commands.add(new RaftCommand.ExpireAllSessions(8));
        commands.add(new RaftCommand.Stamped(10, new RaftCommand.Tick()));
        commands.add(
                new RaftCommand.Stamped(10, new WallTime(500, 600, 700), new RaftCommand.Tick()));
        commands.add(new RaftCommand.Stamped(11, new RaftCommand.Expire(List.of(key, value))));
        commands.add(
                new RaftCommand.ExpireAttached(
                        List.of(new RaftCommand.ExpireAttached.Attachment(key, lease))));
        return commands.stream().map(RaftCommandCodec::encode).toList();
    }

    @Override
    public void prepare() throws IOException {
        if (engine == null
                || index >= INPUTS_PER_ENGINE
                || !Objects.requireNonNull(machine).bounds().range().equals(KeyRange.ALL)) {
            close();
            FuzzHarness.deleteTree(directory);
            engine = StorageEngine.open(directory, STORAGE);
            machine =
                    new KvStateMachine(
                            engine.replicas(),
                            new RegionId(1),
                            new RegionBounds(1, KeyRange.ALL),
                            null,
                            new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
            index = 0;
        }
    }

    @Override
    public void run(byte[] input) {
        RaftCommand command;
        try {
            command = RaftCommandCodec.decode(input);
        } catch (DataCorruptionException e) {
            return;
        }
        assertThat(RaftCommandCodec.encode(command)).isEqualTo(input);
        Objects.requireNonNull(machine)
                .apply(List.of(new KvStateMachine.CommittedEntry(++index, command)), this);
    }

    @Override
    public void updateRegion(Bytes descriptor) {
        // The store-records target covers region descriptors.
    }

    @Override
    public void computeHash(long checkId, long entryIndex) {
        // The sessions target covers the canonical form of the stored state.
    }

    @Override
    public void close() {
        if (engine != null) {
            engine.close();
        }
    }
}
