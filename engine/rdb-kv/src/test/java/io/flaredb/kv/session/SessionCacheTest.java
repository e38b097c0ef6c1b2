package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.Collections;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class SessionCacheTest extends StateMachineFixture {
    private static final int CAPACITY = 16 * 1024;
    private static final RegionId CHILD = new RegionId(8);
    private static final Command PUT = new Command.RawPut(Bytes.utf8("k"), Bytes.EMPTY);

    private final SessionCache cache = new SessionCache(CAPACITY);
    private long position;

    private SessionStore store(RegionId region) {
        return new SessionStore(engine.replicas(), region, cache);
    }

    private static ClientRequestId id(long client, long sequence) {
        return new ClientRequestId(client, 1_000 + client, sequence, 1, ClientRequestId.NO_OWNER);
    }

    private static CommandResult result(long version, int keys) {
        return new CommandResult.BatchSwapped(Collections.nCopies(keys, version));
    }

    private void commit(SessionStore store, SessionDelta delta) {
        engine.replicas().stageRegionState(delta.toWriteSet());
        store.committed(delta);
        assertThat(cache.usedBytes()).isBetween(0L, (long) CAPACITY);
    }

    private DedupResult write(SessionStore store, ClientRequestId id, CommandResult result) {
        SessionDelta delta = store.newDelta();
        DedupResult outcome = delta.execute(id, ++position, position, PUT, _ -> result);
        commit(store, delta);
        return outcome;
    }

    private DedupResult retry(SessionStore store, ClientRequestId id) {
        return write(store, id, new CommandResult.Written());
    }

    private void addClients(SessionStore store, int first, int count) {
        SessionDelta delta = store.newDelta();
        for (int client = first; client < first + count; client++) {
            var _ = delta.execute(id(client, 1), ++position, position, PUT, _ -> result(1, 1));
        }
        commit(store, delta);
    }

    @Test
    void deduplicatesInHundredsOfRegionsWithinTheCapacity() {
        List<SessionStore> stores =
                LongStream.rangeClosed(1, 300).mapToObj(id -> store(new RegionId(id))).toList();
        stores.forEach(store -> addClients(store, 1, 10));

        for (SessionStore store : stores) {
            assertThat(retry(store, id(5, 1))).isEqualTo(new DedupResult.Duplicate(result(1, 1)));
        }
        stores.forEach(SessionStore::invalidate);
        assertThat(cache.usedBytes()).isZero();
    }

    @Test
    void evictsTheLeastRecentlyUsedSessionAlthoughItIsNotCached() {
        SessionStore store = store(REGION);
        addClients(store, 1, SessionTable.MAX_SESSIONS + 1);
        assertThat(retry(store, id(2, 1))).isInstanceOf(DedupResult.Duplicate.class);

        addClients(store, 20_000, 200);

        assertThat(retry(store, id(2, 1))).isInstanceOf(DedupResult.Duplicate.class);
        assertThat(retry(store, id(202, 1))).isInstanceOf(DedupResult.Expired.class);
        assertThat(retry(store, id(203, 1))).isInstanceOf(DedupResult.Duplicate.class);
    }

    @Test
    void readsOnlyTheRetriedSessionAfterARestart() {
        addClients(store(REGION), 1, 1_000);
        engine.replicas().flush();
        reopen();

        SessionDelta delta = store(REGION).newDelta();

        assertThat(delta.resolve(id(5, 1), ++position, 0))
                .isInstanceOf(DedupResult.Duplicate.class);
        assertThat(delta.table().heapBytes()).isLessThan(2_048);
    }

    @Test
    void largeResultsSurviveASplitAndAnInterruptedMerge() {
        SessionStore left = store(REGION);
        SessionStore right = store(CHILD);
        for (int sequence = 1; sequence <= 100; sequence++) {
            var _ =
                    write(
                            sequence > 60 && sequence % 2 == 0 ? right : left,
                            id(1, sequence),
                            result(sequence, 1_000));
            if (sequence == 60) {
                left.copyTo(CHILD);
            }
        }
        assertThat(retry(right, id(1, 60))).isEqualTo(new DedupResult.Duplicate(result(60, 1_000)));
        RegionChecksum before = checksum(engine);
        var _ = left.mergeWith(CHILD);
        assertThat(checksum(engine)).isEqualTo(before);

        WriteSet commit = left.mergeWith(CHILD);
        engine.replicas().stageRegionState(commit);
        left.invalidate();

        assertThat(commit.mutations()).hasSize(2); // the owner and the summary
        for (int sequence = 1; sequence <= 100; sequence++) {
            assertThat(retry(left, id(1, sequence)))
                    .isEqualTo(new DedupResult.Duplicate(result(sequence, 1_000)));
        }
    }

    @Test
    void mergeBeyondTheLimitExpiresTheOldestSessions() {
        SessionStore left = store(REGION);
        addClients(left, 1, 5);
        for (int i = 1; i <= 2; i++) {
            RegionId source = new RegionId(i);
            addClients(store(source), i * 100_000, SessionTable.MAX_SESSIONS - 1);
            engine.replicas().stageRegionState(left.mergeWith(source));
            left.invalidate();
        }

        assertThat(retry(left, id(3, 1))).isInstanceOf(DedupResult.Expired.class);
        assertThat(retry(left, id(4, 1))).isInstanceOf(DedupResult.Duplicate.class);
    }

    @Test
    void discardingTheChildOfAnInterruptedSplitDeletesItsRecords() {
        SessionStore parent = store(REGION);
        addClients(parent, 1, 1);
        parent.copyTo(CHILD);

        engine.destroyer().discard(CHILD);

        assertThat(store(CHILD).idleSinceMillis()).isEqualTo(Long.MAX_VALUE);
    }
}
