package io.flaredb.it.released;

import static io.flaredb.bytes.Bytes.utf8;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.kv.command.SnapshotHandle;
import io.flaredb.kv.command.WallTime;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.meta.DeadlineOffsets;
import io.flaredb.storage.meta.DeadlineOffsets.Offset;
import io.flaredb.storage.meta.RegionBounds;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;

/** A sample of every log command and stored result. Fields of the same type differ in value. */
final class CommandSamples {
    /** Starts the lines that hold a log command. */
    static final String COMMAND = "command ";

    private static final Bytes KEY = utf8("key");
    private static final Bytes VALUE = utf8("value");
    private static final Bytes LEASE = utf8("0123456789abcdef");
    private static final KeyRange RANGE = new KeyRange(utf8("a"), utf8("z"));
    private static final UUID TRANSACTION = new UUID(1, 2);
    private static final ClientRequestId REQUEST = new ClientRequestId(1, 2, 4, 3, 5);
    private static final ExpiryChange TTL = new ExpiryChange.After(9);

    private static final List<ExpiryChange> EXPIRIES =
            List.of(
                    ExpiryChange.KEEP,
                    ExpiryChange.CLEAR,
                    TTL,
                    new ExpiryChange.After(9, true),
                    new ExpiryChange.Attach(LEASE));

    private static final List<CasStep> STEPS =
            List.of(
                    new CasStep.Swap(utf8("a"), 1, VALUE, TTL),
                    new CasStep.Put(utf8("b"), VALUE, TTL),
                    new CasStep.Delete(utf8("c"), 2),
                    new CasStep.Remove(utf8("d")),
                    new CasStep.Check(utf8("e"), 3),
                    new CasStep.Increment(utf8("f"), -4, TTL));

    private static final List<RestoreStep> RESTORE_STEPS =
            List.of(
                    new RestoreStep.Close(2, 3),
                    new RestoreStep.Cancel(),
                    new RestoreStep.Begin(2),
                    new RestoreStep.Load(List.of(new RestoreStep.Entry(KEY, 2, 3, VALUE))),
                    new RestoreStep.LoadExtensions(
                            List.of(new RawEntry(Namespace.of("etcd", "n").prefix(), VALUE))),
                    new RestoreStep.Open());

    private static final List<CommandResult> RESULTS =
            List.of(
                    new CommandResult.Written(),
                    new CommandResult.Written(List.of(RANGE), true),
                    new CommandResult.Swapped(1),
                    new CommandResult.Conflict(1, VALUE),
                    new CommandResult.Incremented(1, -2),
                    new CommandResult.NotAnInteger(),
                    new CommandResult.Overflow(1),
                    new CommandResult.BatchSwapped(List.of(1L, 2L)),
                    new CommandResult.BatchConflict(List.of(1L, 2L)),
                    new CommandResult.LeaseEnded(LEASE),
                    new CommandResult.LeaseGranted(LEASE),
                    new CommandResult.TooManyLeases(true, 2),
                    new CommandResult.LeasesRenewed(List.of(1L, 2L)),
                    new CommandResult.LeaseDenied(LEASE),
                    new CommandResult.Prepared(true, List.of(2L), List.of(3L)),
                    new CommandResult.Committed(1),
                    new CommandResult.Aborted(),
                    new CommandResult.IncrementFailed(KEY),
                    new CommandResult.Opaque(KEY, VALUE));

    private CommandSamples() {}

    static Stream<Object> all() {
        return Stream.of(entries(), commands(), EXPIRIES, STEPS, RESTORE_STEPS, RESULTS)
                .flatMap(List::stream);
    }

    static List<String> encodings() {
        HexFormat hex = HexFormat.of();
        List<String> lines = new ArrayList<>();
        entries()
                .forEach(each -> lines.add(COMMAND + hex.formatHex(RaftCommandCodec.encode(each))));
        RESULTS.forEach(each -> lines.add("result " + hex.formatHex(ResultCodec.encode(each))));
        lines.add("result " + hex.formatHex(ResultCodec.fenced()));
        lines.add("result " + hex.formatHex(ResultCodec.encode(new CommandResult.Swapped(1), 2)));
        return lines;
    }

    private static List<RaftCommand> entries() {
        var write = new RaftCommand.IdempotentWrite(REQUEST, 6, new Command.RawDelete(KEY));
        var resolve = new RaftCommand.ResolveWrite(REQUEST, 6);
        List<RaftCommand> entries =
                new ArrayList<>(
                        List.of(
                                write,
                                resolve,
                                new RaftCommand.Batch(List.of(write, resolve)),
                                new RaftCommand.Stamped(1, new RaftCommand.InEpoch(2, write)),
                                new RaftCommand.InEpoch(1, write),
                                new RaftCommand.ChangeRange(new RegionBounds(1, RANGE)),
                                new RaftCommand.InheritDeadlineOffsets(
                                        new DeadlineOffsets(
                                                new TreeMap<>(Map.of(KEY, new Offset(1, 1))))),
                                new RaftCommand.InheritDeadlineOffsets(
                                        new DeadlineOffsets(
                                                new TreeMap<>(Map.of(KEY, new Offset(1, 2))))),
                                new RaftCommand.Stamped(1, new WallTime(2, 3, 4), write),
                                new RaftCommand.IdempotentWrite(
                                        new ClientRequestId(1, 2, 4, 3, 5, 7), 6, write.command()),
                                new RaftCommand.Split(new RegionId(1), KEY, VALUE),
                                new RaftCommand.ExpireSessions(1),
                                new RaftCommand.ExpireAllSessions(1),
                                new RaftCommand.UpdateRegion(VALUE),
                                new RaftCommand.MarkWatched(),
                                new RaftCommand.ComputeHash(1),
                                new RaftCommand.RaiseVersionBase(1),
                                new RaftCommand.RenewVersions(List.of(KEY)),
                                new RaftCommand.Cut(
                                        1, RANGE, List.of(new SnapshotHandle("o", 2, 3, true))),
                                new RaftCommand.UpdatePin(1, "o", 2, true),
                                new RaftCommand.Tick(),
                                new RaftCommand.Expire(List.of(KEY)),
                                new RaftCommand.ExpireAttached(
                                        List.of(
                                                new RaftCommand.ExpireAttached.Attachment(
                                                        KEY, LEASE)))));
        var source = new MergeSource(new RegionId(1), 2, 3);
        entries.add(new RaftCommand.Merge(RaftCommand.Merge.Step.COMMIT, source));
        commands().forEach(command -> entries.add(new RaftCommand.Write(command)));
        return entries;
    }

    private static List<Command> commands() {
        List<Command> commands =
                new ArrayList<>(
                        List.of(
                                new Command.RawPut(KEY, VALUE),
                                new Command.RawDelete(KEY),
                                new Command.RawPutAll(List.of(new RawEntry(KEY, VALUE))),
                                new Command.RawDeleteRange(RANGE),
                                new Command.CasIncrement(KEY, -1, TTL),
                                new Command.CompareAndSwap(KEY, 1, VALUE, TTL),
                                new Command.CompareAndDelete(KEY, 1),
                                new Command.CasDelete(KEY),
                                new Command.CasExpire(KEY, TTL),
                                new Command.CasBatch(STEPS.subList(0, 5)),
                                new Command.CasDeleteRange(RANGE),
                                new Command.RejectEndedLease(LEASE),
                                new Command.Prepare(
                                        TRANSACTION,
                                        KEY,
                                        new Command.CasBatch(STEPS),
                                        List.of(RANGE),
                                        true),
                                new Command.Decide(
                                        TRANSACTION, new CommandResult.Committed(3), List.of(KEY)),
                                new Command.Finish(TRANSACTION, true),
                                new Command.DeleteCommitRecords(List.of(TRANSACTION)),
                                new Command.GrantLease(1, 2, 3, 4, "o", false),
                                new Command.RenewLeases(List.of(LEASE), "o"),
                                new Command.RevokeLease(LEASE, "o", false),
                                new Command.ExpireLeases(List.of(LEASE), new Outage(2, 1), false),
                                new Command.GrantLease(1, 2, 3, 4, "o", true),
                                new Command.RevokeLease(LEASE, "o", true),
                                new Command.ExpireLeases(List.of(LEASE), new Outage(2, 1), true),
                                new Command.AddLeaseRanges(
                                        List.of(
                                                new Command.AddLeaseRanges.Addition(
                                                        LEASE, List.of(RANGE)))),
                                new Command.DeleteEndedLeases(List.of(LEASE)),
                                new Command.Extension(
                                        Namespace.of("etcd", "n"),
                                        Command.Extension.Kind.RENEWAL,
                                        true,
                                        VALUE)));
        EXPIRIES.forEach(expiry -> commands.add(new Command.CasPut(KEY, VALUE, expiry)));
        RESTORE_STEPS.forEach(step -> commands.add(new Command.Restore(1, step)));
        return commands;
    }
}
