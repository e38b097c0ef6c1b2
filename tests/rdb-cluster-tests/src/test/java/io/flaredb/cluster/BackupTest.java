package io.flaredb.cluster;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.RestoreOptions;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Creates and restores backups of embedded stores. {@link RestoreFailureTest} uses gRPC. */
class BackupTest {
    private static final Bytes KEY = utf8("key");
    private static final Duration HOUR = Duration.ofHours(1);

    private final List<FlareDb> opened = new ArrayList<>();
    @TempDir Path root;

    @AfterEach
    void close() {
        opened.forEach(FlareDb::close);
    }

    @Test
    void restoresBothKeySpacesWithVersionsTtlsAndUsers() {
        FlareDb source = open();
        byte[] largest = new byte[SizeLimits.MAX_VALUE_BYTES];
        new Random(1).nextBytes(largest);
        source.raw()
                .put(
                        Bytes.wrap(Arrays.copyOf(largest, SizeLimits.MAX_KEY_BYTES)),
                        Bytes.wrap(largest));
        source.raw().put(KEY, Bytes.EMPTY);
        source.cas().put(KEY, utf8("1"));
        source.cas().put(KEY, utf8("2"));
        source.cas().put(utf8("long"), KEY, Expiry.after(HOUR));
        source.cluster().protectPrefix(KEY);
        source.auth().createRole("app");
        source.auth().createUser("alice", "app");
        source.auth().createToken("alice");
        source.cas().put(utf8("short"), KEY, Expiry.after(Duration.ofMillis(500)));
        BackupInfo info = source.backups().create(root.resolve("full"));

        FlareDb target = open();
        assertThat(target.backups().restore(root.resolve("full")).backup()).isEqualTo(info);

        assertThat(target.raw().scan(KeyRange.ALL, 10))
                .isEqualTo(source.raw().scan(KeyRange.ALL, 10));
        assertThat(target.cas().get(KEY)).isEqualTo(source.cas().get(KEY));
        assertThat(target.cas().get(utf8("long")).orElseThrow().ttl().orElseThrow())
                .isBetween(HOUR.dividedBy(2), HOUR);
        assertThat(target.cluster().settings().protectedPrefixes()).containsExactly(KEY);
        assertThat(target.auth().users()).isEqualTo(source.auth().users());
        await().atMost(Duration.ofMinutes(1))
                .untilAsserted(() ->
                        assertThat(target.cas().scan(KeyRange.ALL, 10))
                                .extracting(VersionedEntry::key)
                                .containsExactly(KEY, utf8("long")));
    }

    @Test
    void restoresLeasedKeysWithTheTimeLeftAtTheSnapshotButNoLockLeaderOrWaiter() throws Exception {
        FlareDb source = open();
        source.raw().put(KEY, KEY); // is copied before the first lease is read
        LeaseId lease = source.leases().grantUnmanaged(HOUR);
        source.cas().put(utf8("a"), KEY, Expiry.lease(lease));
        source.cas().put(KEY, KEY);
        source.cas().put(utf8("z"), KEY, Expiry.lease(lease));
        var _ = source.recipes().lock("lock", HOUR).acquire();
        var _ = source.recipes().async().lock("lock", HOUR).acquire();
        var _ = source.recipes().election("leader", HOUR).campaign(KEY);
        LeaseId ofLock = source.cas().get(utf8("lock")).orElseThrow().lease().orElseThrow();
        source.cas().put(utf8("while locked"), KEY, Expiry.lease(ofLock));
        await().until(() -> source.cas().count(KeyRange.ALL) == 7);
        Duration left = source.leases().inspect(lease).orElseThrow().remaining();
        BackupOptions revoking =
                BackupOptions.DEFAULT.withProgress((_, copied, _) -> {
                    if (copied == 1) {
                        source.leases().revoke(lease);
                    }
                });
        BackupInfo info = source.backups().create(root.resolve("full"), revoking);

        FlareDb target = open();
        target.backups().restore(root.resolve("full"));

        List<VersionedEntry> restored = target.cas().scan(KeyRange.ALL, 10);
        assertThat(restored)
                .extracting(VersionedEntry::key)
                .containsExactly(utf8("a"), KEY, utf8("z"));
        assertThat(restored.getFirst().ttl().orElseThrow()).isBetween(HOUR.dividedBy(2), left);
        assertThat(restored.getLast().ttl().orElseThrow()).isBetween(HOUR.dividedBy(2), left);
        assertThat(info.casKeys()).isEqualTo(3);
        assertThat(info.omittedLeasedKeys()).isEqualTo(4);
    }

    @Test
    void incrementalBackupsStoreOnlyChangesAndMoveTogether() throws IOException {
        FlareDb source = open();
        Bytes value = Bytes.wrap(new byte[10_000]);
        source.raw()
                .batchPut(
                        IntStream.range(0, 100)
                                .boxed()
                                .collect(Collectors.toMap(i -> utf8("k" + i), _ -> value)));
        source.cas().put(KEY, value, Expiry.after(HOUR));
        source.backups().create(root.resolve("old/0"));
        for (int i = 1; i <= 2; i++) {
            source.raw().delete(utf8("k" + i));
            source.raw().put(utf8("k5" + i), KEY);
            source.raw().put(utf8("new" + i), KEY);
            BackupOptions options = BackupOptions.DEFAULT.withBase(root.resolve("old/" + (i - 1)));
            assertThat(source.backups().create(root.resolve("old/" + i), options).storedBytes())
                    .isLessThan(100);
        }
        Path moved = Files.move(root.resolve("old"), root.resolve("moved")).resolve("2");

        FlareDb target = open();
        target.backups().restore(moved);

        assertThat(target.raw().scan(KeyRange.ALL, 200))
                .isEqualTo(source.raw().scan(KeyRange.ALL, 200));
        assertThat(target.cas().get(KEY).orElseThrow().value()).isEqualTo(value);
        assertThatThrownBy(() ->
                        target.backups()
                                .create(
                                        root.resolve("foreign"),
                                        BackupOptions.DEFAULT.withBase(moved)))
                .hasMessageContaining("moved/2 is a backup of cluster");
        assertThat(root.resolve("foreign")).doesNotExist();
    }

    @Test
    @Tag("full")
    void rateLimitDelaysTheBackup() {
        FlareDb source = open();
        source.raw().put(KEY, Bytes.wrap(new byte[500]));
        source.backups().create(root.resolve("warm-up"));
        long start = System.nanoTime();

        source.backups().create(root.resolve("slow"), BackupOptions.DEFAULT.withRateLimit(1_000));

        assertThat(Duration.ofNanos(System.nanoTime() - start))
                .isGreaterThan(Duration.ofMillis(499));
    }

    /**
     * The second backup is from a restored store, whose timestamps are an hour ahead of the clock.
     */
    @Test
    void restoringTwiceReusesNoVersionTimestampLeaseOrCursor() throws Exception {
        FlareDb old = open();
        old.cas().put(KEY, KEY);
        for (String name : List.of("original", "ofRestored")) {
            LeaseId lease = old.leases().grantUnmanaged(HOUR);
            old.backups().create(root.resolve(name));
            for (int restore = 0; restore < 2; restore++) {
                WatchRecorder events = new WatchRecorder();
                old.watches().watch(KEY, events);
                long version = old.cas().put(KEY, KEY);
                long timestamp = old.tso().next(1_000).first() + 999;
                WatchCursor cursor = events.next().cursor();

                FlareDb next = open();
                next.backups().restore(root.resolve(name));

                assertThat(next.cas().put(KEY, KEY)).isGreaterThan(version);
                assertThat(next.cas().put(utf8(name), KEY)).isGreaterThan(version);
                assertThat(next.tso().next()).isGreaterThan(timestamp);
                assertThatThrownBy(() -> next.leases().renew(lease))
                        .isInstanceOf(LeaseEndedException.class);
                assertThatThrownBy(() ->
                                next.watches()
                                        .watch(KEY, WatchOptions.DEFAULT.from(cursor), events))
                        .hasMessageContaining("cluster");
                old = next;
            }
        }
    }

    @Test
    @Tag("full")
    void continuesAboveAGivenNumberAlsoAfterARestart() {
        long above = 1L << 61;
        try (FlareDb db = FlareDb.openEmbedded(root.resolve("data"), LocalCluster.CLIENT_OPTIONS)) {
            db.backups().create(root.resolve("empty"));
            db.backups().restore(root.resolve("empty"), RestoreOptions.DEFAULT.withAbove(above));
        }

        try (FlareDb db = FlareDb.openEmbedded(root.resolve("data"), LocalCluster.CLIENT_OPTIONS)) {
            assertThat(db.cas().put(KEY, KEY)).isGreaterThan(above);
            assertThat(db.tso().next()).isGreaterThan(above);
        }
    }

    private FlareDb open() {
        opened.add(
                FlareDb.openEmbedded(
                        root.resolve("store" + opened.size()), LocalCluster.CLIENT_OPTIONS));
        return opened.getLast();
    }
}
