package io.flaredb.kv.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Holds the expected value of every key, and compares it with the leader's storage. Only transfers
 * write accounts. Counters receive single-key writes and may expire. An absent key counts as 0.
 */
final class KeySpaceModel {
    static final List<Bytes> ACCOUNTS =
            Stream.of("a", "c", "e", "g", "i", "k").map(Bytes::utf8).toList();
    static final List<Bytes> COUNTERS =
            Stream.of("b", "d", "f", "h", "j", "l").map(Bytes::utf8).toList();
    static final List<Bytes> KEYS = Stream.concat(ACCOUNTS.stream(), COUNTERS.stream()).toList();

    private final ReplicatedRegions cluster;
    private final SimulationTrace trace;
    private final Map<Bytes, Long> values = new HashMap<>();
    private final Map<Bytes, Long> deadlinesMillis = new HashMap<>();
    private final Map<Bytes, Long> highestVersions = new HashMap<>();
    private final Map<Bytes, CasValue> lastSeen = new HashMap<>();

    KeySpaceModel(ReplicatedRegions cluster, SimulationTrace trace) {
        this.cluster = cluster;
        this.trace = trace;
    }

    static Bytes encode(long value) {
        return Bytes.utf8(Long.toString(value));
    }

    long storedValue(Bytes key) {
        CasValue stored = cluster.leader().engine().getVersioned(key);
        return stored == null ? 0 : Long.parseLong(stored.value().utf8());
    }

    /** Returns the key's version before the current step. */
    long version(Bytes key) {
        CasValue seen = lastSeen.get(key);
        return seen == null ? 0 : seen.version();
    }

    void add(Bytes key, long delta) {
        values.merge(key, delta, Long::sum);
    }

    void put(Bytes key, long value, ExpiryChange expiry) {
        values.put(key, value);
        setExpiry(key, expiry);
    }

    /** Adds to a counter, which starts again if the TTL is only for a new key and has passed. */
    void add(Bytes key, long delta, ExpiryChange.After window, long regionMillis) {
        CasValue seen = lastSeen.get(key);
        if (seen == null
                || (seen.expiry() instanceof KeyExpiry.Deadline deadline
                        && deadline.hasPassed(regionMillis))) {
            put(key, delta, window);
        } else {
            add(key, delta);
        }
    }

    void setExpiry(Bytes key, ExpiryChange expiry) {
        if (expiry instanceof ExpiryChange.After after) {
            deadlinesMillis.put(key, cluster.nowMillis() + after.ttlMillis());
        } else if (expiry instanceof ExpiryChange.Clear) {
            deadlinesMillis.remove(key);
        }
    }

    void delete(Bytes key) {
        values.remove(key);
        deadlinesMillis.remove(key);
    }

    /** Checks every key. Must follow each step, so that it sees every version. */
    void check() {
        for (Bytes key : KEYS) {
            CasValue stored = cluster.leader().engine().getVersioned(key);
            if (stored == null) {
                checkAbsent(key);
            } else {
                checkVersion(key, stored);
            }
            if (!cluster.transactions(cluster.ownerOf(key))
                    .blocks(Footprint.reading(List.of(key)))) {
                assertThat(storedValue(key))
                        .as("value of %s", key)
                        .isEqualTo(values.getOrDefault(key, 0L));
            }
        }
    }

    private void checkAbsent(Bytes key) {
        lastSeen.remove(key);
        Long deadlineMillis = deadlinesMillis.get(key);
        if (deadlineMillis != null) {
            assertThat(cluster.nowMillis())
                    .as("expiry time of %s", key)
                    .isGreaterThan(deadlineMillis);
            trace.countIf(true, RareState.KEY_EXPIRED);
            delete(key);
        }
    }

    private void checkVersion(Bytes key, CasValue stored) {
        CasValue previous = lastSeen.put(key, stored);
        if (previous != null
                && previous.version() == stored.version()
                && previous.value().equals(stored.value())) {
            trace.countIf(!previous.equals(stored), RareState.DEADLINE_REBASED);
        } else {
            assertThat(stored.version())
                    .as("new version of %s", key)
                    .isGreaterThan(highestVersions.getOrDefault(key, 0L));
            highestVersions.put(key, stored.version());
        }
    }

    boolean hasDeadlines() {
        return !deadlinesMillis.isEmpty();
    }

    void checkTotal() {
        assertThat(ACCOUNTS.stream().mapToLong(this::storedValue).sum())
                .as("total of all accounts")
                .isZero();
    }
}
