package io.flaredb.console.keys;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.StatusException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KeyViewsTest {
    private static final Duration DEADLINE = Duration.ofMinutes(1);

    private final FlareDb db;
    private final ConsoleUser user;

    KeyViewsTest(@TempDir Path directory) throws StatusException {
        db = FlareDb.openEmbedded(directory);
        user =
                new ConsoleUser(
                        CallerIdentity.ANONYMOUS,
                        AccessControl.DISABLED.privilegesOf(CallerIdentity.ANONYMOUS),
                        () -> db);
    }

    @AfterEach
    void close() {
        db.close();
    }

    @Test
    void pagesListEveryKeyOnceAndStopReadingLargeValues() {
        List<Bytes> keys = putKeys(KeyBrowser.PAGE_KEYS + 1);
        db.cas().put(keys.get(1), Bytes.wrap(new byte[KeyBrowser.PAGE_VALUE_BYTES]));
        var browser = new KeyBrowser(user, false);

        var first = browser.list(KeyRange.ALL);
        assertThat(first.rows())
                .map(KeyBrowser.Row::key)
                .isEqualTo(keys.subList(0, KeyBrowser.PAGE_KEYS));
        assertThat(first.rows().get(1).value())
                .isEqualTo(
                        new ValueExcerpt(Bytes.wrap(new byte[160]), KeyBrowser.PAGE_VALUE_BYTES));
        assertThat(first.rows().get(2).value()).isNull();
        var second = browser.list(from(first.next()));
        assertThat(second.rows()).map(KeyBrowser.Row::key).containsExactly(keys.getLast());
        assertThat(second.next()).isNull();
    }

    @Test
    void rawKeysAreSeparate() {
        putKeys(1);
        db.raw().put(utf8("r"), utf8("v"));
        assertThat(new KeyBrowser(user, true).list(KeyRange.ALL).rows())
                .map(row -> row.key().utf8() + " " + row.writable())
                .containsExactly("r true");
    }

    @Test
    void pagesListEveryLeaseOnce() {
        var ids =
                Stream.generate(() -> db.leases().grantUnmanaged(Duration.ofHours(1)))
                        .limit(LeaseBrowser.PAGE_SIZE + 1)
                        .toList();
        var first = new LeaseBrowser(user, () -> db).list(null);
        var second = new LeaseBrowser(user, () -> db).list(first.next());
        assertThat(
                        Stream.concat(first.rows().stream(), second.rows().stream())
                                .map(LeaseSummary::id))
                .containsExactlyInAnyOrderElementsOf(ids);
        assertThat(second.next()).isNull();
    }

    @Test
    void findsALeaseByEveryPrefixOfItsId() {
        var leases = new LeaseBrowser(user, () -> db);
        String id = db.leases().grantUnmanaged(Duration.ofHours(1)).toString();
        for (int digits = 1; digits <= id.length(); digits++) {
            assertThat(leases.search(id.substring(0, digits)).rows())
                    .map(lease -> lease.id().toString())
                    .containsExactly(id);
        }
        assertThat(leases.search("0000").rows()).isEmpty();
        assertThat(leases.search("ffff").rows()).isEmpty();
    }

    @Test
    void thePreviousPageOfATreeCountsEachDirectoryOnce() {
        List<Bytes> keys = putKeys(KeyBrowser.PAGE_KEYS);
        keys.forEach(key ->
                List.of("/a", "/b").forEach(child -> db.cas().put(key.concat(utf8(child)), key)));
        var browser = new KeyBrowser(user, false);

        assertThat(
                        KeyTree.previousPage(
                                browser, Bytes.EMPTY, new KeyRange(Bytes.EMPTY, utf8("k030"))))
                .contains(utf8("k005"));
        assertThat(
                        KeyTree.previousPage(
                                browser, Bytes.EMPTY, new KeyRange(Bytes.EMPTY, utf8("k025"))))
                .isEmpty();
    }

    @Test
    void inspectsOnlyTheFirstKeysOfALargeLease() {
        LeaseId id = db.leases().grantUnmanaged(Duration.ofHours(1));
        List<Bytes> keys = putKeys(LeaseBrowser.PAGE_SIZE + 1);
        keys.forEach(key -> db.cas().put(key, key, Expiry.lease(id)));

        assertThat(db.leases().inspect(id, 2).orElseThrow().keys()).isEqualTo(keys.subList(0, 2));
        assertThatThrownBy(() -> db.leases().inspect(id, -1)).hasMessageContaining("maxKeys is -1");
        var details = new LeaseBrowser(user, () -> db).inspect(id).orElseThrow();
        assertThat(details.keys()).hasSize(LeaseBrowser.PAGE_SIZE);
        assertThat(details.hasMoreKeys()).isTrue();
    }

    @Test
    void findsTheHolderOfALockButNoOtherKeyWithALease() throws InterruptedException {
        db.cas()
                .put(
                        utf8("service"),
                        utf8("x"),
                        Expiry.lease(db.leases().grantUnmanaged(Duration.ofHours(1))));
        try (HeldLock held = db.recipes().lock(utf8("job")).acquire()) {
            var locks = LockSearch.run(user, KeyRange.ALL).locks();
            assertThat(locks).map(LockSearch.FoundLock::name).containsExactly(utf8("job"));
            var holder = Objects.requireNonNull(locks.getFirst().holder());
            assertThat(holder.version()).isEqualTo(held.token());
            assertThat(holder.label().utf8()).startsWith(ProcessHandle.current().pid() + "@");
        }
    }

    @Test
    void findsAnElectionWithoutOtherCandidatesButNoRegistration() throws InterruptedException {
        try (var registration = db.recipes().register(utf8("service"), utf8("ada"));
                var leadership = db.recipes().election("scheduler").campaign("ada")) {
            var locks = LockSearch.run(user, KeyRange.ALL).locks();

            assertThat(locks).map(LockSearch.FoundLock::name).containsExactly(utf8("scheduler"));
            assertThat(Objects.requireNonNull(locks.getFirst().holder()).label())
                    .isEqualTo(utf8("ada"));
        }
    }

    @Test
    void aSearchStopsAtItsLimitAndContinuesAQueueUnderTheSameName() throws InterruptedException {
        db.cas().put(utf8("a"), Bytes.EMPTY);
        db.cas().put(utf8("z"), Bytes.EMPTY);
        try (var ignored = db.recipes().election(utf8("e")).campaign(utf8("leader"))) {
            db.recipes().async().election(utf8("e")).campaign(utf8("candidate"));
            await().atMost(DEADLINE).until(() -> db.cas().count(KeyRange.ALL) == 4);

            var first = LockSearch.run(user, KeyRange.ALL, 1);
            assertThat(first.locks()).isEmpty();
            var second = LockSearch.run(user, from(first.next()), 1);
            var election = second.locks().getFirst();
            assertThat(Objects.requireNonNull(election.holder()).label()).isEqualTo(utf8("leader"));
            var third = LockSearch.run(user, from(second.next()), 1);
            assertThat(third.locks().getFirst().name()).isEqualTo(election.name());
            assertThat(third.locks().getFirst().waiters())
                    .map(LockSearch.Participant::label)
                    .containsExactly(utf8("candidate"));
            assertThat(third.next()).isEqualTo(utf8("z"));
        }
    }

    @Test
    void aFeedReturnsTheChangesOfItsPrefixToItsOwnerOnly() {
        var feeds = new ChangeFeedRegistry(2);
        KeyRange range = KeyRange.startingWith(utf8("k"));
        UUID id = feeds.poll(user, null, range).feed();
        db.cas().put(utf8("a"), Bytes.EMPTY);
        db.cas().delete(utf8("k"), db.cas().put(utf8("k"), Bytes.EMPTY));

        var other = new ConsoleUser(CallerIdentity.user("other"), user.privileges(), () -> db);
        assertThat(feeds.poll(other, id, range).feed()).isNotEqualTo(id);
        List<ChangeFeed.Change> changes = new ArrayList<>();
        await().atMost(DEADLINE)
                .until(() ->
                        changes.addAll(feeds.poll(user, id, range).changes())
                                && changes.size() >= 2);
        assertThat(changes)
                .map(change -> change.type() + " " + change.key().utf8())
                .containsExactly("put k", "delete k");
    }

    @Test
    void aFeedBeyondTheLimitReplacesTheOldest() {
        var feeds = new ChangeFeedRegistry(1);
        UUID first = feeds.poll(user, null, KeyRange.ALL).feed();
        assertThat(feeds.poll(user, first, KeyRange.ALL).feed()).isEqualTo(first);
        feeds.poll(user, null, KeyRange.ALL);
        assertThat(feeds.poll(user, first, KeyRange.ALL).feed()).isNotEqualTo(first);
    }

    @Test
    void aFullFeedEndsAfterItsBufferedChanges() {
        var ranges = List.of(KeyRange.ALL);
        try (var feed = new ChangeFeed(ranges);
                Watch watch = db.watches().watch(KeyRange.ALL, _ -> {})) {
            for (int version = 0; version <= ChangeFeed.MAX_CHANGES; version++) {
                feed.onEvent(new WatchEvent.Delete(utf8("k"), version, watch.cursor()));
            }
            assertThat(feed.serves(ranges)).isTrue();
            assertThat(feed.drain().changes()).hasSize(ChangeFeed.MAX_CHANGES);
            assertThat(feed.serves(ranges)).isFalse();
        }
    }

    @Test
    void aFeedEndsAfterTooManyBytesOfValues() {
        var ranges = List.of(KeyRange.ALL);
        try (var feed = new ChangeFeed(ranges);
                Watch watch = db.watches().watch(KeyRange.ALL, _ -> {})) {
            var put =
                    new WatchEvent.Put(
                            utf8("k"), 1, Bytes.wrap(new byte[3 << 20]), false, watch.cursor());
            feed.onEvent(put);
            feed.drain();
            Collections.nCopies(3, put).forEach(feed::onEvent);
            assertThat(feed.drain().changes()).hasSize(2);
            assertThat(feed.serves(ranges)).isFalse();
        }
    }

    private List<Bytes> putKeys(int count) {
        List<Bytes> keys =
                IntStream.range(0, count).mapToObj(i -> utf8("k%03d".formatted(i))).toList();
        keys.forEach(key -> db.cas().put(key, key));
        return keys;
    }

    private static KeyRange from(@Nullable Bytes key) {
        return new KeyRange(Objects.requireNonNull(key), Bytes.EMPTY);
    }
}
