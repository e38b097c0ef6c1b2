package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.recipe.Registration;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;

/** Registers keys and deletes them. Each must exist after the faults. Not thread-safe. */
final class RegistrationWorkload {
    static final double STEPS_PER_SECOND = 1;

    private static final int KEYS = 8;
    private static final Duration TTL = Duration.ofSeconds(2);

    private final FlareDb db;
    private final int regions;
    private final OperationExecutor executor;
    private final RandomGenerator random;
    private final Map<Bytes, Registration> registrations = new HashMap<>();

    RegistrationWorkload(
            FlareDb db, int regions, OperationExecutor executor, RandomGenerator random) {
        this.db = db;
        this.regions = regions;
        this.executor = executor;
        this.random = random;
    }

    void step() {
        int number = random.nextInt(KEYS);
        Bytes key = Bytes.utf8(KeyPool.keyOf(number % regions, "instance" + number));
        if (registrations.containsKey(key)) {
            var _ =
                    executor.attempt(
                            Kind.CAS_DELETE,
                            () ->
                                    db.cas()
                                            .get(key)
                                            .map(VersionedValue::version)
                                            .map(version -> db.cas().delete(key, version)));
        } else {
            var _ =
                    executor.attempt(
                            Kind.LEASE_GRANT,
                            () ->
                                    registrations.computeIfAbsent(
                                            key, _ -> db.recipes().register(key, key, TTL)));
        }
    }

    List<Bytes> missingKeys(FlareDb reader) {
        return registrations.keySet().stream()
                .filter(key -> reader.cas().get(key).isEmpty())
                .toList();
    }

    void close() {
        registrations.values().forEach(Registration::close);
    }
}
