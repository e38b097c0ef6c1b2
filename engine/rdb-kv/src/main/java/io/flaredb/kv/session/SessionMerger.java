package io.flaredb.kv.session;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Unites the session tables of two regions. */
final class SessionMerger {
    private SessionMerger() {}

    /**
     * Returns the changes that replace the stored sessions of {@code region}. Neither table
     * changes.
     */
    static WriteSet merge(RegionId region, SessionTable target, SessionTable source) {
        SessionFloors floors =
                new SessionFloors(
                        Math.max(target.floors().shared(), source.floors().shared()),
                        target.floors().byOwner());
        source.floors().byOwner().forEach((owner, floor) -> floors.raise(owner, floor, _ -> {}));
        Map<SessionId, SessionState> united = new LinkedHashMap<>();
        addSessions(target, source, united, floors);
        addSessions(source, target, united, floors);

        // The two logs have unrelated positions. Negative ones precede those of all later entries.
        List<SessionState> byActivity = new ArrayList<>(united.values());
        byActivity.sort(Comparator.comparingLong(SessionState::lastActiveMillis));
        long position = -byActivity.size();
        for (SessionState session : byActivity) {
            session.touch(session.lastActiveMillis(), position++);
        }

        SessionTable merged =
                new SessionTable(
                        Math.max(target.clockMillis(), source.clockMillis()), floors, byActivity);
        SessionDelta delta = new SessionDelta(region, merged);
        floors.byOwner().keySet().forEach(delta::floorChanged);
        for (SessionState session : byActivity) {
            delta.touched(session);
            session.forEach((_, sequence) -> delta.recorded(session, sequence));
        }
        merged.enforceTotalLimits(delta);

        WriteSet writes = new WriteSet();
        writes.add(
                new RangeDeletion(
                        ColumnFamily.REQUESTS,
                        ColumnFamily.REQUESTS.rangeOf(region, KeyRange.ALL)));
        delta.toWriteSet().mutations().forEach(writes::add);
        return writes;
    }

    private static void addSessions(
            SessionTable table,
            SessionTable other,
            Map<SessionId, SessionState> united,
            SessionFloors floors) {
        for (SessionState session : table.sessions()) {
            SessionId id = session.id();
            if (other.mayHaveLost(id)) {
                floors.raise(id.owner(), id.startMillis() + 1, _ -> {});
            } else {
                addResults(session, united.computeIfAbsent(id, _ -> new SessionState(id, 1, 0, 0)));
            }
        }
    }

    private static void addResults(SessionState from, SessionState to) {
        to.touch(Math.max(from.lastActiveMillis(), to.lastActiveMillis()), 0);
        to.raiseLowest(from.lowest());
        from.forEach((outcome, sequence) -> {
            if (sequence >= to.lowest()) {
                to.put(sequence, combine(to.outcome(sequence), outcome));
            }
        });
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
        if (!(ResultCodec.decode(result) instanceof CommandResult.Written written)) {
            return result;
        }
        if (ResultCodec.isFenced(other)) {
            return ResultCodec.encode(new CommandResult.Written(written.parts(), true));
        }
        return ResultCodec.decode(other) instanceof CommandResult.Written more
                ? ResultCodec.encode(PartialWrites.union(written, more))
                : result;
    }
}
