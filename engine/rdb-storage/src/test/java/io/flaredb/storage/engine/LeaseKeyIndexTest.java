package io.flaredb.storage.engine;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class LeaseKeyIndexTest extends EngineFixture {
    private static final Bytes LEASE = utf8("0000000000000001");
    private static final Bytes OTHER = utf8("0000000000000002");
    private static final Bytes A = utf8("a");
    private static final Bytes B = utf8("b");

    private static void attach(StorageBatch batch, Bytes key, Bytes lease) {
        batch.putVersioned(key, key, new ExpiryChange.Attach(lease));
    }

    private static List<Bytes> keysOf(StorageEngine store, Bytes lease) {
        return store.leaseKeys().keys(lease, KeyRange.ALL, 10_000, Long.MAX_VALUE).entries();
    }

    @Test
    void followsKeysThatAreAttachedMovedAndDeleted() {
        write(batch -> {
            attach(batch, A, LEASE);
            attach(batch, B, LEASE);
        });
        assertThat(keysOf(engine, LEASE)).containsExactly(A, B);

        write(batch -> {
            attach(batch, A, OTHER);
            batch.putVersioned(B, B, ExpiryChange.KEEP);
        });
        reopen();
        assertThat(keysOf(engine, LEASE)).containsExactly(B);
        assertThat(keysOf(engine, OTHER)).containsExactly(A);

        write(batch -> {
            batch.putVersioned(A, A, new ExpiryChange.After(5));
            batch.expireIfAttached(B, LEASE);
        });
        assertThat(engine.leaseKeys().entriesAfter(null).entries()).isEmpty();
    }

    @Test
    void removesWhatARangeDeletionLeavesButNotAKeyThatWasAttachedAgain() {
        write(batch -> IntStream.range(0, 2_500).forEach(i -> attach(batch, utf8("a" + i), LEASE)));
        write(batch -> attach(batch, B, LEASE));
        for (int page = 0; page < 3; page++) {
            assertThat(engine.leaseKeys().removeStale()).isFalse();
        }

        write(batch -> {
            batch.deleteRangeVersioned(KeyRange.startingWith(A));
            attach(batch, utf8("a7"), LEASE);
        });
        for (int page = 0; page < 3; page++) {
            assertThat(engine.leaseKeys().removeStale()).isTrue();
        }

        assertThat(keysOf(engine, LEASE)).containsExactly(utf8("a7"), B);
    }

    @Test
    void expiryOfAKeyThatIsGoneRemovesItsEntry() {
        write(batch -> attach(batch, A, LEASE));
        write(batch -> batch.deleteRangeVersioned(KeyRange.ALL));

        write(batch -> batch.expireIfAttached(A, LEASE));

        assertThat(keysOf(engine, LEASE)).isEmpty();
    }

    @Test
    void hasTheKeysOfASnapshotInPlaceOfTheReplacedOnes(@TempDir Path otherDir) {
        try (StorageEngine other = StorageEngine.open(otherDir, SMALL)) {
            write(batch -> attach(batch, A, LEASE));
            write(other, batch -> attach(batch, B, LEASE));
            assertThat(other.leaseKeys().removeStale()).isFalse();

            installInto(other);

            assertThat(other.leaseKeys().removeStale()).isTrue();
            assertThat(keysOf(other, LEASE)).containsExactly(A);
        }
    }

    @Test
    void buildsTheEntriesThatAnEarlierReleaseHasNotWritten() {
        write(batch -> {
            attach(batch, A, LEASE);
            attach(batch, B, OTHER);
        });
        WriteSet withoutIndex = new WriteSet();
        withoutIndex.add(LeaseKeyIndex.removal(LEASE, A));
        engine.replicas().stageRegionState(withoutIndex);

        engine.leaseKeys().build();

        assertThat(engine.leaseKeys().entriesAfter(null).entries())
                .containsExactly(
                        new LeaseKeyIndex.Entry(LEASE, A), new LeaseKeyIndex.Entry(OTHER, B));
        assertThat(engine.leaseKeys().entriesAfter(LEASE).entries()).hasSize(1);
    }
}
