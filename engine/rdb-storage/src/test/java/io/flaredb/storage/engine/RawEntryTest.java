package io.flaredb.storage.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.EngineFixture;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasValue;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class RawEntryTest extends EngineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    @Test
    void getReturnsWrittenValue() {
        engine.put(KEY, VALUE);
        assertThat(engine.get(KEY)).isEqualTo(VALUE);
    }

    @Test
    void returnsNullForAbsentKey() {
        assertThat(engine.get(KEY)).isNull();
        assertThat(engine.getVersioned(KEY)).isNull();
    }

    @Test
    void lastWriteWins() {
        put("k", "first");
        put("k", "second");
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("second"));
    }

    @Test
    void deletes() {
        put("k", "v");
        write(batch -> batch.delete(KEY));
        assertThat(engine.get(KEY)).isNull();
        write(batch -> batch.delete(KEY));
    }

    @Test
    void distinguishesEmptyValueFromAbsentKey() {
        put("k", "");
        reopen();
        assertThat(engine.get(KEY)).isEqualTo(Bytes.EMPTY);
    }

    @Test
    void lastDuplicateKeyInPutAllWins() {
        write(batch ->
                batch.putAll(
                        List.of(
                                new RawEntry(KEY, Bytes.utf8("first")),
                                new RawEntry(Bytes.utf8("other"), VALUE),
                                new RawEntry(KEY, Bytes.utf8("second")))));
        assertThat(engine.get(KEY)).isEqualTo(Bytes.utf8("second"));
        assertThat(engine.get(Bytes.utf8("other"))).isEqualTo(VALUE);
    }

    @Test
    void getAllReturnsExistingKeysInRequestOrder() {
        put("a", "1");
        put("c", "3");
        assertThat(engine.getAll(keys("c", "b", "a"), 100))
                .isEqualTo(new BatchPage<>(List.of(entry("c", "3"), entry("a", "1")), 3));
        assertThat(engine.getAll(List.of(), 100)).isEqualTo(new BatchPage<>(List.of(), 0));
    }

    @Test
    void getAllStopsAtByteLimit() {
        put("a", "123");
        put("c", "456");
        assertThat(engine.getAll(keys("a", "b", "c"), 8).keysDone()).isEqualTo(3);
        assertThat(engine.getAll(keys("a", "b", "c"), 7))
                .isEqualTo(new BatchPage<>(List.of(entry("a", "123")), 2));
        assertThat(engine.getAll(keys("b", "a", "c"), 0))
                .isEqualTo(new BatchPage<>(List.of(entry("a", "123")), 2));
    }

    @Test
    void storesMaximumSizeKeyAndValue() {
        Bytes key = Bytes.wrap(new byte[SizeLimits.MAX_KEY_BYTES]);
        Bytes value = Bytes.wrap(new byte[SizeLimits.MAX_VALUE_BYTES]);
        write(batch -> batch.put(key, value));
        write(batch -> batch.compareAndSwap(key, 0, value));
        reopen();
        assertThat(engine.get(key)).isEqualTo(value);
        assertThat(engine.getVersioned(key)).isEqualTo(new CasValue(1, value, null));
    }

    @Test
    void rejectsOversizedKey() {
        Bytes key = Bytes.wrap(new byte[SizeLimits.MAX_KEY_BYTES + 1]);
        assertRejected(batch -> batch.put(key, VALUE), "key is 4097 bytes; the maximum is 4096");
        assertRejected(batch -> batch.delete(key), "key is 4097 bytes; the maximum is 4096");
        assertRejected(
                batch -> batch.compareAndSwap(key, 0, VALUE),
                "key is 4097 bytes; the maximum is 4096");
        assertRejected(
                batch -> batch.compareAndDelete(key, 0), "key is 4097 bytes; the maximum is 4096");
    }

    @Test
    void rejectsEmptyKey() {
        assertRejected(
                batch -> batch.put(Bytes.EMPTY, VALUE),
                "key is empty; it must be between 1 and 4096 bytes");
    }

    @Test
    void rejectsOversizedValue() {
        Bytes value = Bytes.wrap(new byte[SizeLimits.MAX_VALUE_BYTES + 1]);
        String problem = "value is 4194305 bytes; the maximum is 4194304";
        assertRejected(batch -> batch.put(KEY, value), problem);
        assertRejected(batch -> batch.compareAndSwap(KEY, 0, value), problem);
    }

    @Test
    void putAllWritesNothingIfOneEntryIsInvalid() {
        assertRejected(
                batch ->
                        batch.putAll(
                                List.of(
                                        new RawEntry(KEY, VALUE),
                                        new RawEntry(Bytes.EMPTY, VALUE))),
                "key is empty; it must be between 1 and 4096 bytes");
        assertThat(engine.get(KEY)).isNull();
    }

    private static List<Bytes> keys(String... keys) {
        return Stream.of(keys).map(Bytes::utf8).toList();
    }

    private static RawEntry entry(String key, String value) {
        return new RawEntry(Bytes.utf8(key), Bytes.utf8(value));
    }

    private void assertRejected(Consumer<StorageBatch> writes, String problem) {
        assertThatThrownBy(() -> write(writes))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage(problem);
        assertThat(engine.appliedIndex(REGION)).isZero();
    }
}
