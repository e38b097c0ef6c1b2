package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.it.load.LoadReport.Kind;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Performs puts, deletes and atomic batches on a private set of raw keys. Every written value is
 * unique.
 */
final class RawWriter implements VerifyingWriter {
    private static final int KEYS = 64;
    private static final int BATCH_KEYS = 3;
    private static final int SMALL_VALUE_BYTES = 200;
    private static final int LARGE_VALUE_BYTES = 20_000;

    private final KeyPrefix keys;
    private final RandomGenerator random;
    private final LoadReport report;
    private final Map<Bytes, RawKeyModel> models = new HashMap<>();
    private final RawKeyModel batch = new RawKeyModel(); // shared by all batch keys
    private long sequence;

    RawWriter(KeyPrefix keys, RandomGenerator random, LoadReport report) {
        this.keys = keys;
        this.random = random;
        this.report = report;
    }

    @Override
    public void step(FlareDb db) {
        Bytes key = keys.key("key" + random.nextInt(KEYS));
        RawKeyModel model = models.computeIfAbsent(key, _ -> new RawKeyModel());
        switch (random.nextInt(10)) {
            case 0 -> write(model, Optional.empty(), () -> db.raw().delete(key));
            case 1 -> {
                Bytes value = uniqueValue();
                write(batch, Optional.of(value), () -> db.raw().batchPut(batchOf(value)));
            }
            case 2 -> read(db, key, model);
            default -> {
                Bytes value = uniqueValue();
                write(model, Optional.of(value), () -> db.raw().put(key, value));
            }
        }
    }

    private Bytes uniqueValue() {
        int padding =
                random.nextInt(random.nextInt(50) == 0 ? LARGE_VALUE_BYTES : SMALL_VALUE_BYTES);
        return Bytes.utf8(keys.name() + " " + sequence++ + ".".repeat(padding));
    }

    private Map<Bytes, Bytes> batchOf(Bytes value) {
        Map<Bytes, Bytes> entries = new HashMap<>();
        for (int i = 0; i < BATCH_KEYS; i++) {
            entries.put(keys.key("batch" + i), value);
        }
        return entries;
    }

    private void write(RawKeyModel model, Optional<Bytes> state, Runnable operation) {
        try {
            operation.run();
            model.acknowledged(state);
            report.acknowledged();
        } catch (OutcomeUnknownException e) {
            model.unknown(state);
            report.unknown(e);
        } catch (UnavailableException | RequestRejectedException e) {
            report.rejected(e); // the operation had no effect, so the model is unchanged
        }
    }

    private void read(FlareDb db, Bytes key, RawKeyModel model) {
        try {
            compare(key, model, db.raw().get(key));
        } catch (UnavailableException e) {
            report.rejected(e);
        }
    }

    private void compare(Bytes key, RawKeyModel model, Optional<Bytes> found) {
        if (!model.allows(found)) {
            report.addViolation(
                    Kind.LOST_WRITE, "raw key " + key + " holds " + found + ", expected " + model);
        }
    }

    @Override
    public void check(FlareDb db, boolean storeRestarted) {
        Map<Bytes, Bytes> found = new HashMap<>();
        for (KeyValue entry : db.raw().scan(keys.range())) {
            found.put(entry.key(), entry.value());
        }
        models.forEach((key, model) -> check(key, model, found.get(key), storeRestarted));
        Set<Bytes> batchKeys = batchOf(Bytes.EMPTY).keySet();
        batchKeys.forEach(key -> compare(key, batch, Optional.ofNullable(found.get(key))));
        if (batchKeys.stream().map(key -> Optional.ofNullable(found.get(key))).distinct().count()
                > 1) {
            report.addViolation(
                    Kind.LOST_WRITE, "batch of " + keys.name() + " was partially applied");
        }
        if (storeRestarted) {
            List<Bytes> any = List.copyOf(batchKeys);
            batch.acknowledged(Optional.ofNullable(found.get(any.getFirst())));
        }
        Set<Bytes> unexpectedKeys = new HashSet<>(found.keySet());
        unexpectedKeys.removeAll(models.keySet());
        unexpectedKeys.removeAll(batchKeys);
        unexpectedKeys.forEach(key ->
                report.addViolation(
                        Kind.LOST_WRITE, "found a raw key that was never written: " + key));
    }

    private void check(
            Bytes key, RawKeyModel model, @Nullable Bytes value, boolean storeRestarted) {
        compare(key, model, Optional.ofNullable(value));
        if (storeRestarted) {
            model.acknowledged(Optional.ofNullable(value));
        }
    }
}
