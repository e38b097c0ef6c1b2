package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.cas.CasEntry;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

final class ScanTest extends EngineFixture {
    private static final long NO_BYTE_LIMIT = Long.MAX_VALUE;

    @Test
    void readsInOrderOfUnsignedBytes() {
        for (int first : new int[] {0x80, 0x7f, 0xff, 0x00}) {
            write(batch -> batch.put(Bytes.of(new byte[] {(byte) first}), Bytes.EMPTY));
        }
        write(batch -> batch.put(Bytes.of(new byte[] {0x7f, 0x00}), Bytes.EMPTY));
        assertThat(engine.scan(KeyRange.ALL, 10, NO_BYTE_LIMIT).entries())
                .extracting(RawEntry::key)
                .containsExactly(
                        Bytes.of(new byte[] {0x00}),
                        Bytes.of(new byte[] {0x7f}),
                        Bytes.of(new byte[] {0x7f, 0x00}),
                        Bytes.of(new byte[] {(byte) 0x80}),
                        Bytes.of(new byte[] {(byte) 0xff}));
    }

    @Test
    void includesStartAndExcludesEnd() {
        putAll("a", "b", "c", "d");
        assertThat(keys(range("b", "d"))).containsExactly("b", "c");
        assertThat(keys(range("", "c"))).containsExactly("a", "b");
        assertThat(keys(range("c", ""))).containsExactly("c", "d");
        assertThat(keys(range("bb", "zz"))).containsExactly("c", "d");
    }

    @Test
    void findsNothingInAnEmptyRange() {
        putAll("a", "b");
        assertThat(keys(range("b", "b"))).isEmpty();
        assertThat(keys(range("c", "a"))).isEmpty();
        assertThat(keys(range("x", "y"))).isEmpty();
    }

    @Test
    void stopsAtLimitAndReturnsResumeKey() {
        putAll("a", "b", "c");
        ScanPage<RawEntry> page = engine.scan(KeyRange.ALL, 2, NO_BYTE_LIMIT);
        assertThat(page.entries()).extracting(e -> e.key().utf8()).containsExactly("a", "b");
        assertThat(page.resumeKey()).isEqualTo(Bytes.utf8("c"));
        assertThat(engine.scan(KeyRange.ALL, 3, NO_BYTE_LIMIT).resumeKey()).isNull();
        assertThat(engine.scan(range("", "c"), 2, NO_BYTE_LIMIT).resumeKey()).isNull();
    }

    @Test
    void stopsAtByteLimit() {
        putAll("a", "b", "c"); // 1 + 3 bytes each
        assertThat(engine.scan(KeyRange.ALL, 10, 8).resumeKey()).isEqualTo(Bytes.utf8("c"));
        assertThat(engine.scan(KeyRange.ALL, 10, 7).resumeKey()).isEqualTo(Bytes.utf8("b"));
        assertThat(engine.scan(KeyRange.ALL, 10, 12).resumeKey()).isNull();
    }

    @Test
    void returnsFirstEntryEvenAboveByteLimit() {
        putAll("a", "b");
        ScanPage<RawEntry> page = engine.scan(KeyRange.ALL, 10, 0);
        assertThat(page.entries()).hasSize(1);
        assertThat(page.resumeKey()).isEqualTo(Bytes.utf8("b"));
    }

    @Test
    void rejectsLimitBelowOne() {
        assertThatThrownBy(() -> engine.scan(KeyRange.ALL, 0, 1))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("scan limit is 0; it must be at least 1");
    }

    @Test
    void readsVersionsWithTheirValues() {
        swap("a", 0, "a1");
        swap("b", 0, "b1");
        swap("b", 1, "b2");
        putAll("raw");
        ScanPage<CasEntry> page =
                engine.scanVersioned(new RangeScan(KeyRange.ALL, 10, NO_BYTE_LIMIT));
        assertThat(page.entries())
                .containsExactly(
                        new CasEntry(Bytes.utf8("a"), 1, Bytes.utf8("a1"), null),
                        new CasEntry(Bytes.utf8("b"), 2, Bytes.utf8("b2"), null));
        assertThat(engine.scanVersioned(new RangeScan(KeyRange.ALL, 1, NO_BYTE_LIMIT)).resumeKey())
                .isEqualTo(Bytes.utf8("b"));
        assertThat(keys(KeyRange.ALL)).containsExactly("raw");
    }

    @Test
    @Timeout(60)
    void readsEachPageFromOneSnapshot() {
        AtomicBoolean done = new AtomicBoolean();
        put("a", "0");
        put("z", "0");
        CompletableFuture<Void> writer =
                CompletableFuture.runAsync(() -> {
                    for (int i = 1; !done.get(); i++) {
                        Bytes value = Bytes.utf8(Integer.toString(i));
                        write(batch ->
                                batch.putAll(
                                        List.of(
                                                new RawEntry(Bytes.utf8("a"), value),
                                                new RawEntry(Bytes.utf8("z"), value))));
                    }
                });
        try {
            List<Bytes> both = List.of(Bytes.utf8("a"), Bytes.utf8("z"));
            Set<Bytes> seen = new HashSet<>();
            while (seen.size() < 200) {
                assertThat(writer).isNotCompletedExceptionally();
                seen.add(assertSameValue(engine.scan(KeyRange.ALL, 10, NO_BYTE_LIMIT).entries()));
                seen.add(assertSameValue(engine.getAll(both, NO_BYTE_LIMIT).entries()));
            }
        } finally {
            done.set(true);
            writer.join();
        }
    }

    @Test
    void estimatesTheSizesOfRanges() {
        assertThat(engine.approximateSizesBytes(List.of(KeyRange.ALL))).containsExactly(0);
        List<RawEntry> entries = new ArrayList<>();
        for (int i = 0; i < 1_000; i++) {
            entries.add(
                    new RawEntry(Bytes.utf8("k%04d".formatted(i)), Bytes.wrap(new byte[1_000])));
        }
        write(batch -> batch.putAll(entries));
        long[] sizes =
                engine.approximateSizesBytes(
                        List.of(
                                KeyRange.ALL,
                                range("k0000", "k0500"),
                                range("x", ""),
                                range("b", "a")));
        long all = sizes[0];
        assertThat(all).isBetween(500_000L, 2_000_000L);
        assertThat(sizes[1]).isBetween(1L, all);
        assertThat(sizes[2]).isLessThan(all / 10);
        assertThat(sizes[3]).isZero();
    }

    @Test
    void reverseScanExcludesTheEndAndIncludesTheStart() {
        putAll("a", "b", "c", "d");

        assertThat(reverse(range("b", "d"), 10, NO_BYTE_LIMIT).entries())
                .extracting(e -> e.key().utf8())
                .containsExactly("c", "b");
        assertThat(reverse(range("bb", ""), 10, NO_BYTE_LIMIT).entries())
                .extracting(e -> e.key().utf8())
                .containsExactly("d", "c");
        assertThat(reverse(range("c", "a"), 10, NO_BYTE_LIMIT).entries()).isEmpty();
    }

    @Test
    void reverseScanResumesWithTheLastKeyAsTheExclusiveEnd() {
        putAll("a", "b", "c"); // 1 + 3 bytes each

        assertThat(reverse(KeyRange.ALL, 2, NO_BYTE_LIMIT).resumeKey()).isEqualTo(Bytes.utf8("b"));
        assertThat(reverse(KeyRange.ALL, 10, 0).resumeKey()).isEqualTo(Bytes.utf8("c"));
        assertThat(reverse(KeyRange.ALL, 3, NO_BYTE_LIMIT).resumeKey()).isNull();
    }

    private ScanPage<RawEntry> reverse(KeyRange range, int limit, long maxBytes) {
        return engine.scan(new RangeScan(range, limit, maxBytes, true, false));
    }

    @Test
    void keysOnlyScanReturnsVersionsAndDoesNotCountValues() {
        putAll("a", "b");
        swap("a", 0, "first");
        swap("a", 1, "second");
        RangeScan keysOnly = new RangeScan(KeyRange.ALL, 10, 2, false, true);

        assertThat(engine.scan(keysOnly).entries())
                .containsExactly(
                        new RawEntry(Bytes.utf8("a"), Bytes.EMPTY),
                        new RawEntry(Bytes.utf8("b"), Bytes.EMPTY));
        assertThat(engine.scanVersioned(keysOnly).entries())
                .containsExactly(new CasEntry(Bytes.utf8("a"), 2, Bytes.EMPTY, null));
    }

    @Test
    void countStopsAtTheLimitAndReturnsTheResumeKey() {
        putAll("a", "b", "c");
        swap("a", 0, "1");

        assertThat(engine.count(KeyRange.ALL, 2)).isEqualTo(new CountPage(2, Bytes.utf8("c")));
        assertThat(engine.count(KeyRange.ALL, 3)).isEqualTo(new CountPage(3, null));
        assertThat(engine.count(range("b", "c"), 3)).isEqualTo(new CountPage(1, null));
        assertThat(engine.countVersioned(KeyRange.ALL, 3)).isEqualTo(new CountPage(1, null));
    }

    @Test
    void countAndKeysOnlyScanBoundTheValuesThatTheySkip() {
        Bytes value = Bytes.wrap(new byte[SizeLimits.MAX_VALUE_BYTES]);
        int perPage = (int) (KvReader.MAX_SKIPPED_VALUE_BYTES / value.size());
        for (int i = 0; i <= perPage; i++) {
            engine.put(Bytes.wrap(new byte[] {(byte) i}), value);
        }
        Bytes last = Bytes.wrap(new byte[] {(byte) perPage});

        assertThat(engine.count(KeyRange.ALL, 100)).isEqualTo(new CountPage(perPage, last));
        assertThat(
                        engine.scan(new RangeScan(KeyRange.ALL, 100, NO_BYTE_LIMIT, false, true))
                                .resumeKey())
                .isEqualTo(last);
    }

    private static Bytes assertSameValue(List<RawEntry> entries) {
        assertThat(entries).hasSize(2);
        assertThat(entries.get(0).value()).isEqualTo(entries.get(1).value());
        return entries.get(0).value();
    }

    private void putAll(String... keys) {
        for (String key : keys) {
            put(key, "123");
        }
    }

    private List<String> keys(KeyRange range) {
        return engine.scan(range, 100, NO_BYTE_LIMIT).entries().stream()
                .map(entry -> entry.key().utf8())
                .toList();
    }

    private static KeyRange range(String start, String end) {
        return new KeyRange(Bytes.utf8(start), Bytes.utf8(end));
    }
}
