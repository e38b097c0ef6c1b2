package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.ScanOptions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Invalid arguments are rejected before a request is sent. These tests run without a server. */
class ArgumentValidatorTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");
    private static final Bytes LONG_KEY = Bytes.wrap(new byte[4 * 1024 + 1]);
    private static final Bytes LONG_VALUE = Bytes.wrap(new byte[4 * 1024 * 1024 + 1]);
    private static final String KEY_EMPTY = "key is empty; it must be between 1 and 4096 bytes";
    private static final String KEY_TOO_LONG = "key is 4097 bytes; the maximum is 4096";
    private static final String VALUE_TOO_LONG = "value is 4194305 bytes; the maximum is 4194304";

    private final FlareDb db = FlareDb.connect("127.0.0.1:1");

    @AfterEach
    void close() {
        db.close();
    }

    private static void assertRejected(Runnable operation, String message) {
        assertThatThrownBy(operation::run)
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage(message);
    }

    @Test
    void rejectsInvalidKeySize() {
        assertRejected(() -> db.raw().put(Bytes.EMPTY, VALUE), KEY_EMPTY);
        assertRejected(() -> db.raw().get(LONG_KEY), KEY_TOO_LONG);
        assertRejected(() -> db.raw().delete(LONG_KEY), KEY_TOO_LONG);
        assertRejected(() -> db.raw().batchGet(List.of(KEY, LONG_KEY)), KEY_TOO_LONG);
        assertRejected(() -> db.raw().batchPut(Map.of(LONG_KEY, VALUE)), KEY_TOO_LONG);
        assertRejected(() -> db.cas().put(LONG_KEY, 0, VALUE), KEY_TOO_LONG);
        assertRejected(() -> db.cas().get(Bytes.EMPTY), KEY_EMPTY);
        assertRejected(() -> db.cas().delete(LONG_KEY, 0), KEY_TOO_LONG);
        assertRejected(() -> db.cas().update(LONG_KEY, value -> VALUE), KEY_TOO_LONG);
    }

    @Test
    void rejectsOversizedValue() {
        assertRejected(() -> db.raw().put(KEY, LONG_VALUE), VALUE_TOO_LONG);
        assertRejected(() -> db.raw().batchPut(Map.of(KEY, LONG_VALUE)), VALUE_TOO_LONG);
        assertRejected(() -> db.cas().put(KEY, 0, LONG_VALUE), VALUE_TOO_LONG);
    }

    @Test
    void rejectsOversizedBatch() {
        List<Bytes> keys =
                IntStream.rangeClosed(0, 10_000).mapToObj(i -> Bytes.utf8("k" + i)).toList();
        Map<Bytes, Bytes> large = new HashMap<>();
        for (int i = 0; i < 5; i++) {
            large.put(keys.get(i), Bytes.wrap(new byte[4 * 1024 * 1024]));
        }
        assertRejected(
                () -> db.raw().batchGet(keys), "batch has 10001 entries; the maximum is 10000");
        assertRejected(
                () -> db.raw().batchPut(large),
                "batch has 20971530 bytes; the maximum is 16777216");
    }

    @Test
    void rejectsInvalidCasBatch() {
        CasOperation swap = CasOperation.swap(KEY, 0, VALUE);
        List<CasOperation> many =
                IntStream.rangeClosed(0, 1_000)
                        .mapToObj(i -> CasOperation.check(Bytes.utf8("k" + i), 0))
                        .toList();
        List<CasOperation> large =
                many.subList(0, 5).stream()
                        .map(check ->
                                CasOperation.swap(
                                        check.key(), 0, Bytes.wrap(new byte[4 * 1024 * 1024])))
                        .toList();
        assertRejected(
                () -> db.cas().batch(List.of()),
                "batch is empty; it must have between 1 and 1000 operations");
        assertRejected(
                () -> db.cas().batch(many), "batch has 1001 operations; the maximum is 1000");
        assertRejected(
                () -> db.cas().batch(large), "batch has 20971530 bytes; the maximum is 16777216");
        assertRejected(
                () -> db.cas().batch(List.of(swap, CasOperation.delete(KEY, 7))),
                "batch contains key \"k\" twice; use one operation per key");
        assertRejected(
                () -> db.cas().batch(List.of(swap, CasOperation.check(LONG_KEY, 7))), KEY_TOO_LONG);
        assertRejected(
                () -> db.cas().batch(List.of(CasOperation.swap(KEY, 7, LONG_VALUE))),
                VALUE_TOO_LONG);
    }

    @Test
    void rejectsLimitOrCountOutOfRange() {
        assertRejected(
                () -> db.raw().scan(KeyRange.ALL, -1), "limit is -1; it must not be negative");
        assertRejected(
                () -> db.cas().scan(KeyRange.ALL, -1), "limit is -1; it must not be negative");
        assertRejected(
                () -> db.raw().scan(KeyRange.ALL, ScanOptions.DEFAULT.withLimit(-1)),
                "limit is -1; it must not be negative");
        assertRejected(() -> db.tso().next(0), "count is 0; it must be between 1 and 262144");
        assertRejected(
                () -> db.tso().next(262_145), "count is 262145; it must be between 1 and 262144");
    }

    @Test
    void rejectsOversizedRangeBound() {
        Bytes farTooLong = LONG_KEY.next();
        assertRejected(
                () -> db.raw().scan(new KeyRange(farTooLong, Bytes.EMPTY), 1),
                "start key is 4098 bytes; the maximum is 4097");
        assertRejected(
                () -> db.cas().scan(new KeyRange(KEY, farTooLong)).forEach(entry -> {}),
                "end key is 4098 bytes; the maximum is 4097");
    }

    @Test
    void asyncMethodFailsFutureInsteadOfThrowing() {
        assertThat(db.raw().async().put(Bytes.EMPTY, VALUE))
                .isCompletedExceptionally()
                .failsWithin(java.time.Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .isInstanceOf(InvalidRequestException.class);
    }

    @Test
    void sendsNoRequestForEmptyOperation() {
        assertThat(db.raw().batchGet(List.of())).isEmpty();
        db.raw().batchPut(Map.of());
        assertThat(db.raw().scan(KeyRange.ALL, 0)).isEmpty();
        assertThat(db.raw().scan(new KeyRange(KEY, KEY), 5)).isEmpty();
        assertThat(db.cas().scan(new KeyRange(VALUE, KEY))).isEmpty();
        assertThat(db.cas().scan(KeyRange.ALL, ScanOptions.DEFAULT.withLimit(0))).isEmpty();
    }
}
