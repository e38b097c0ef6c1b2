package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.it.load.LoadReport.Kind;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.random.RandomGenerator;

/** Creates, updates and deletes a private set of CAS keys. Every written value is unique. */
final class CasWriter implements VerifyingWriter {
    private static final int KEYS = 32;

    private final KeyPrefix keys;
    private final RandomGenerator random;
    private final LoadReport report;
    private final Map<Bytes, CasKeyModel> models = new HashMap<>();
    private long sequence;

    CasWriter(KeyPrefix keys, RandomGenerator random, LoadReport report) {
        this.keys = keys;
        this.random = random;
        this.report = report;
    }

    @Override
    public void step(FlareDb db) {
        Bytes key = keys.key("key" + random.nextInt(KEYS));
        CasKeyModel model = models.computeIfAbsent(key, _ -> new CasKeyModel());
        try {
            switch (random.nextInt(8)) {
                case 0 -> delete(db, key, model);
                case 1 -> compare(key, model, db.cas().get(key));
                default -> put(db, key, model);
            }
        } catch (UnavailableException | RequestRejectedException e) {
            report.rejected(e); // the operation had no effect, so the model is unchanged
        }
    }

    private void put(FlareDb db, Bytes key, CasKeyModel model) {
        Bytes value = Bytes.utf8(keys.name() + " " + sequence++);
        try {
            switch (db.cas().put(key, model.knownVersion(), value)) {
                case CasResult.Swapped(long version) -> {
                    reportIfPresent(Kind.WRONG_VERSION, key, model.swapped(version, value));
                    report.acknowledged();
                }
                case CasResult.Conflict conflict -> onConflict(conflict, key, model);
            }
        } catch (OutcomeUnknownException e) {
            model.unknownPut(value);
            report.unknown(e);
        }
    }

    private void delete(FlareDb db, Bytes key, CasKeyModel model) {
        try {
            switch (db.cas().delete(key, model.knownVersion())) {
                case CasResult.Swapped swapped -> {
                    if (swapped.version() != 0) {
                        reportIfPresent(
                                Kind.WRONG_VERSION, key, Optional.of("delete returned " + swapped));
                    }
                    model.deleted();
                    report.acknowledged();
                }
                case CasResult.Conflict conflict -> onConflict(conflict, key, model);
            }
        } catch (OutcomeUnknownException e) {
            model.unknownDelete();
            report.unknown(e);
        }
    }

    private void onConflict(CasResult.Conflict conflict, Bytes key, CasKeyModel model) {
        reportIfPresent(Kind.WRONG_VERSION, key, model.conflict(conflict.currentVersion()));
        compare(key, model, stateOf(conflict));
    }

    private static Optional<VersionedValue> stateOf(CasResult.Conflict conflict) {
        return conflict.currentValue()
                .map(value -> new VersionedValue(conflict.currentVersion(), value));
    }

    private void compare(Bytes key, CasKeyModel model, Optional<VersionedValue> found) {
        reportIfPresent(Kind.LOST_WRITE, key, model.observe(found));
    }

    private void reportIfPresent(Kind kind, Bytes key, Optional<String> violation) {
        violation.ifPresent(text -> report.addViolation(kind, "CAS key " + key + ": " + text));
    }

    @Override
    public void check(FlareDb db, boolean storeRestarted) {
        Map<Bytes, VersionedValue> found = new HashMap<>();
        for (VersionedEntry entry : db.cas().scan(keys.range())) {
            found.put(entry.key(), new VersionedValue(entry.version(), entry.value()));
        }
        models.forEach((key, model) -> compare(key, model, Optional.ofNullable(found.get(key))));
        found.keySet().removeAll(models.keySet());
        found.keySet()
                .forEach(key ->
                        report.addViolation(
                                Kind.LOST_WRITE, "found a CAS key that was never written: " + key));
    }
}
