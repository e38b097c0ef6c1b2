package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.load.LoadReport.Kind;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** Increments one contended CAS key with {@code update}. Several threads share one instance. */
final class SharedCounter implements VerifyingWriter {
    private static final Bytes KEY = Bytes.utf8("shared-counter");

    private final LoadReport report;
    private final Set<Long> versions = ConcurrentHashMap.newKeySet();
    private final AtomicLong acknowledged = new AtomicLong();
    private final AtomicLong unknown = new AtomicLong();

    SharedCounter(LoadReport report) {
        this.report = report;
    }

    @Override
    public void step(FlareDb db) {
        try {
            recordIncrement(db.cas().update(KEY, SharedCounter::plusOne).version());
            acknowledged.incrementAndGet();
            report.acknowledged();
        } catch (OutcomeUnknownException e) {
            unknown.incrementAndGet();
            report.unknown(e);
        } catch (UnavailableException | RequestRejectedException e) {
            report.rejected(e);
        }
    }

    /** Records an acknowledged increment and reports a violation if its version is a duplicate. */
    void recordIncrement(long version) {
        if (!versions.add(version)) {
            report.addViolation(
                    Kind.WRONG_VERSION,
                    "shared counter returned version %d twice".formatted(version));
        }
    }

    private static Bytes plusOne(Optional<Bytes> current) {
        return Bytes.utf8(Long.toString(current.map(SharedCounter::parse).orElse(0L) + 1));
    }

    private static long parse(Bytes value) {
        return Long.parseLong(value.utf8());
    }

    @Override
    public void check(FlareDb db, boolean storeRestarted) {
        Optional<VersionedValue> found = db.cas().get(KEY);
        long count = found.map(entry -> parse(entry.value())).orElse(0L);
        long min = acknowledged.get();
        long max = min + unknown.get();
        if (count < min || count > max) {
            report.addViolation(
                    Kind.LOST_WRITE,
                    "shared counter is at %d, expected %d to %d".formatted(count, min, max));
        }
        long version = found.map(VersionedValue::version).orElse(0L);
        if (version < count) { // the key is never deleted, but its first version may exceed 1
            report.addViolation(
                    Kind.WRONG_VERSION,
                    "shared counter at %d has version %d".formatted(count, version));
        }
        if (storeRestarted) {
            acknowledged.set(count);
            unknown.set(0);
        }
    }
}
