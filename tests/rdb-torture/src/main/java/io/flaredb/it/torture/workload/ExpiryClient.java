package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.it.torture.verdict.ExpiryAudit;
import io.flaredb.it.torture.verdict.ExpiryAudit.Lifetime;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;

/**
 * The only writer of some keys with TTLs and leases. Its writes and renewals race with their
 * expiry. It replaces a key after a write with an unknown outcome. Confined to one thread.
 */
final class ExpiryClient {
    /** The first letter of all its keys, after the region's prefix. */
    static final String PREFIX = "t";

    private static final int KEYS = 24;
    private static final int LEASES = 3;
    private static final int SHORT_TTL_MILLIS = 3_000;

    /** Long enough to span a fault and the elections that it causes. */
    private static final int LONG_TTL_MILLIS = 15_000;

    /** A key and its last known state. */
    private static final class Key {
        final Bytes name;
        long version; // 0 if the key is absent
        Lifetime lifetime = Lifetime.unlimited();
        boolean leftToExpire;

        Key(Bytes name) {
            this.name = name;
        }
    }

    private record GrantedLease(LeaseId id, Duration ttl, Lifetime lifetime) {}

    private final int number;
    private final FlareDb db;
    private final int regions;
    private final OperationExecutor executor;
    private final ExpiryAudit audit;
    private final RandomGenerator random;
    private final List<Key> keys = new ArrayList<>();
    private final List<GrantedLease> leases = new ArrayList<>();
    private int createdKeys;

    ExpiryClient(
            int number,
            FlareDb db,
            int regions,
            OperationExecutor executor,
            ExpiryAudit audit,
            RandomGenerator random) {
        this.number = number;
        this.db = db;
        this.regions = regions;
        this.executor = executor;
        this.audit = audit;
        this.random = random;
        while (keys.size() < KEYS) {
            addKey();
        }
    }

    private void addKey() {
        String name = PREFIX + number + "-" + createdKeys++;
        keys.add(new Key(Bytes.utf8(KeyPool.keyOf(random.nextInt(regions), name))));
    }

    void step() {
        Key key = keys.get(random.nextInt(keys.size()));
        int choice = random.nextInt(10);
        if (choice < 2) {
            leaseStep();
        } else if (choice < 7 && !key.leftToExpire) {
            write(key);
        } else {
            read(db, key);
        }
    }

    private void write(Key key) {
        long start = executor.nanos();
        int choice = random.nextInt(10);
        if (choice == 0) {
            write(key, Expiry.none(), Lifetime.unlimited());
        } else if (choice == 1) {
            write(key, Expiry.keep(), key.lifetime);
        } else if (choice < 5 && !leases.isEmpty()) {
            GrantedLease lease = leases.get(random.nextInt(leases.size()));
            write(key, Expiry.lease(lease.id), lease.lifetime);
        } else {
            int max = choice == 9 ? LONG_TTL_MILLIS : SHORT_TTL_MILLIS;
            Duration ttl = Duration.ofMillis(random.nextInt(1, max));
            write(key, Expiry.after(ttl), Lifetime.of(start, ttl));
        }
    }

    private void write(Key key, Expiry expiry, Lifetime lifetime) {
        long start = executor.nanos();
        Supplier<CasResult> put = () -> db.cas().put(key.name, key.version, key.name, expiry);
        Result<CasResult> result =
                expiry instanceof Expiry.WithLease(LeaseId lease)
                        ? withLease(Kind.EXPIRY_PUT, lease, lifetime, put)
                        : executor.attempt(Kind.EXPIRY_PUT, put);
        switch (result) {
            case Result.Completed<CasResult>(CasResult.Swapped(long version)) -> {
                observe(key, key.version, start);
                audit.recordWrite(key.name, version, lifetime);
                key.version = version;
                key.lifetime = lifetime;
                key.leftToExpire = !lifetime.isUnlimited() && random.nextBoolean();
            }
            case Result.Completed<CasResult>(CasResult.Conflict conflict) ->
                    observe(key, conflict.currentVersion(), start);
            case Result.Unknown<CasResult> _ -> replace(key);
            case Result.NoEffect<CasResult> _ -> {}
        }
    }

    private void read(FlareDb reader, Key key) {
        long start = executor.nanos();
        if (executor.attempt(Kind.CAS_GET, () -> reader.cas().get(key.name))
                instanceof Result.Completed<Optional<VersionedValue>>(var found)) {
            observe(key, found.map(VersionedValue::version).orElse(0L), start);
        }
    }

    /** Records the version, or 0 for an absent key, that a request sent at {@code start} found. */
    private void observe(Key key, long version, long start) {
        if (version != 0 && version != key.version) {
            replace(key);
            throw new IllegalStateException(
                    "%s has version %d instead of %d".formatted(key.name, version, key.version));
        }
        if (version != 0) {
            audit.recordPresent(key.name, version, start);
        } else if (key.version != 0) {
            audit.recordExpired(key.name, key.version, executor.nanos());
            key.version = 0;
            key.lifetime = Lifetime.unlimited();
            key.leftToExpire = false;
        }
    }

    private void replace(Key key) {
        keys.remove(key);
        addKey();
    }

    private void leaseStep() {
        if (leases.size() < LEASES) {
            grant();
            return;
        }
        GrantedLease lease = leases.get(random.nextInt(leases.size()));
        switch (random.nextInt(12)) {
            case 0 -> leases.remove(lease);
            case 1 -> revoke(lease);
            default -> renew(lease);
        }
    }

    private void grant() {
        Duration ttl = Duration.ofMillis(random.nextInt(1_000, SHORT_TTL_MILLIS));
        long start = executor.nanos();
        if (executor.attempt(Kind.LEASE_GRANT, () -> db.leases().grantUnmanaged(ttl))
                instanceof Result.Completed<LeaseId>(var id)) {
            leases.add(new GrantedLease(id, ttl, Lifetime.of(start, ttl)));
        }
    }

    private void renew(GrantedLease lease) {
        long start = executor.nanos();
        if (withLease(Kind.LEASE_RENEW, lease.id, lease.lifetime, () -> db.leases().renew(lease.id))
                instanceof Result.Completed) {
            lease.lifetime.recordRenewal(start, lease.ttl);
        }
    }

    /** Keeps the revoked lease in use, so that later requests show that it stays ended. */
    private void revoke(GrantedLease lease) {
        lease.lifetime.recordRevocationStart(executor.nanos());
        Supplier<Boolean> revoke =
                () -> {
                    try {
                        db.leases().revoke(lease.id);
                    } catch (LeaseEndedException e) {
                        lease.lifetime.recordRevocationEnd(executor.nanos());
                        throw e;
                    }
                    return true;
                };
        if (withLease(Kind.LEASE_REVOKE, lease.id, lease.lifetime, revoke)
                instanceof Result.Completed) {
            lease.lifetime.recordRevocationEnd(executor.nanos());
        }
    }

    /** Runs an operation that has no effect if its lease has ended. */
    private <A> Result<A> withLease(
            Kind kind, LeaseId id, Lifetime lifetime, Supplier<A> operation) {
        try {
            return executor.attempt(kind, operation);
        } catch (LeaseEndedException e) {
            audit.recordLeaseEnded(id.toString(), lifetime, executor.nanos());
            leases.removeIf(lease -> lease.id.equals(id));
            return new Result.NoEffect<>();
        }
    }

    /** Reads all keys, and returns those that have yet to expire. Call it after the last step. */
    List<Bytes> unexpiredKeys(FlareDb reader) {
        for (Key key : List.copyOf(keys)) {
            if (key.version != 0) {
                read(reader, key);
            }
        }
        return keys.stream()
                .filter(key -> !key.lifetime.isUnlimited())
                .map(key -> key.name)
                .toList();
    }
}
