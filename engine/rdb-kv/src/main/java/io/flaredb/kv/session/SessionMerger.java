package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Unites the session tables of two regions, one result block at a time, in the target's unused
 * {@linkplain SessionKeys area}.
 */
final class SessionMerger {
    private final SessionKeys keys;
    private final StagingWriter writer;
    private final SessionTable merged;
    private final SessionDelta delta;

    private SessionMerger(SessionTable target, SessionTable source) {
        SessionFloors floors =
                new SessionFloors(
                        Math.max(target.floors().shared(), source.floors().shared()),
                        target.floors().byOwner());
        source.floors().byOwner().forEach((owner, floor) -> floors.raise(owner, floor, _ -> {}));
        ReplicaStorage storage = target.reader().storage();
        keys = target.reader().keys().otherArea();
        writer = new StagingWriter(storage, keys.all());
        merged =
                new SessionTable(
                        new SessionReader(storage, keys),
                        Math.max(target.clockMillis(), source.clockMillis()),
                        floors);
        delta = new SessionDelta(merged);
    }

    /**
     * Returns the changes that switch the target to the united sessions. Neither table changes
     * until then.
     */
    static WriteSet merge(SessionTable target, SessionTable source) {
        SessionMerger merger = new SessionMerger(target, source);
        forEachSession(
                target,
                session -> {
                    SessionState other = source.peek(session.id());
                    if (other == null) {
                        merger.addUnlessLost(session, source);
                    } else {
                        merger.add(List.of(session, other));
                    }
                });
        forEachSession(
                source,
                session -> {
                    if (target.peek(session.id()) == null) {
                        merger.addUnlessLost(session, target);
                    }
                });
        return merger.finish();
    }

    private static void forEachSession(SessionTable table, Consumer<SessionState> each) {
        table.reader().forEachSession(table.reader().keys().all(SessionKeys.SESSION), each);
    }

    private WriteSet finish() {
        writer.flush();
        merged.floors().byOwner().keySet().forEach(delta::floorChanged);
        merged.enforceTotalLimits(delta);
        WriteSet writes = delta.toWriteSet();
        writes.add(new RangeDeletion(ColumnFamily.REQUESTS, keys.otherArea().all()));
        return writes;
    }

    private void addUnlessLost(SessionState session, SessionTable other) {
        SessionId id = session.id();
        if (other.mayHaveLost(id)) {
            merged.floors().raise(id.owner(), id.startMillis() + 1, _ -> {});
        } else {
            add(List.of(session));
        }
    }

    private void add(List<SessionState> copies) {
        SessionState united = new SessionState(merged.reader(), copies.getFirst().id());
        Set<Long> numbers = new TreeSet<>();
        for (SessionState copy : copies) {
            long millis = Math.max(copy.lastActiveMillis(), united.lastActiveMillis());
            // The logs have unrelated positions. Negative ones precede those of all later entries.
            united.touch(millis, Long.MIN_VALUE + millis);
            united.raiseLowest(copy.lowest());
            copy.blockNumbers().forEach(numbers::add);
        }
        for (long number : numbers) {
            ResultBlock block = unite(copies, number);
            block.expireBelow(united.lowest());
            if (!block.isEmpty()) {
                united.addStored(block);
                writer.put(keys.block(united.id(), number), block.encode());
            }
        }
        writer.put(keys.session(united.id()), united.encode());
        merged.add(united, delta);
    }

    private static ResultBlock unite(List<SessionState> copies, long number) {
        ResultBlock united = new ResultBlock(number);
        for (SessionState copy : copies) {
            ResultBlock block = copy.block(number);
            if (block != null) {
                block.forEach((outcome, sequence) ->
                        united.put(sequence, combine(united.outcome(sequence), outcome)));
            }
        }
        return united;
    }

    /**
     * Both regions have a result if they inherited it, or if each received a part of a forwarded
     * write.
     */
    private static byte[] combine(byte @Nullable [] target, byte[] source) {
        if (target == null || Arrays.equals(target, source)) {
            return source;
        }
        byte[] result = ResultCodec.isFenced(target) ? source : target;
        byte[] other = ResultCodec.isFenced(target) ? target : source;
        long fingerprint = ResultCodec.fingerprintOf(result);
        if (!(ResultCodec.decode(result) instanceof CommandResult.Written written)
                || ClientRequestId.differ(fingerprint, ResultCodec.fingerprintOf(other))) {
            return result;
        }
        if (ResultCodec.isFenced(other)) {
            return ResultCodec.encode(
                    new CommandResult.Written(written.parts(), true), fingerprint);
        }
        return ResultCodec.decode(other) instanceof CommandResult.Written more
                ? ResultCodec.encode(PartialWrites.union(written, more), fingerprint)
                : result;
    }
}
