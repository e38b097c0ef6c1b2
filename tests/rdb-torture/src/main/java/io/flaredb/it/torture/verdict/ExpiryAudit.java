package io.flaredb.it.torture.verdict;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Checks that keys and leases never end early, and that they stay ended. Thread-safe.
 *
 * <p>A time to live counts from the moment when the client sent the write or the renewal. An end
 * counts from the moment when a client learned of it. Network delays therefore cannot cause a false
 * report. All times are nanoseconds on one monotonic clock.
 */
public final class ExpiryAudit {
    private static final long NEVER = Long.MAX_VALUE;

    /** The time until which a lease, or the keys that share a deadline, must exist. Thread-safe. */
    public static final class Lifetime {
        @GuardedBy("this")
        private long guaranteedUntil;

        @GuardedBy("this")
        private long revocationStart = NEVER;

        @GuardedBy("this")
        private long revocationEnd = NEVER;

        private Lifetime(long guaranteedUntil) {
            this.guaranteedUntil = guaranteedUntil;
        }

        /** Returns the lifetime that a write or a grant sent at {@code start} guarantees. */
        public static Lifetime of(long start, Duration ttl) {
            return new Lifetime(start + ttl.toNanos());
        }

        /** Returns the lifetime of a key without expiry. */
        public static Lifetime unlimited() {
            return new Lifetime(NEVER);
        }

        public synchronized boolean isUnlimited() {
            return guaranteedUntil == NEVER;
        }

        /** Records an acknowledged renewal that was sent at {@code start}. */
        public synchronized void recordRenewal(long start, Duration ttl) {
            guaranteedUntil = Math.max(guaranteedUntil, start + ttl.toNanos());
        }

        /** Records that a revocation is about to be sent. */
        public synchronized void recordRevocationStart(long now) {
            revocationStart = Math.min(revocationStart, now);
        }

        /** Records that a revocation was acknowledged, after which no attached key may exist. */
        public synchronized void recordRevocationEnd(long now) {
            revocationEnd = Math.min(revocationEnd, now);
        }

        private synchronized long earliestEnd() {
            return Math.min(guaranteedUntil, revocationStart);
        }

        private synchronized long latestEnd() {
            return revocationEnd;
        }
    }

    private record KeyVersion(Bytes key, long version) {
        @Override
        public String toString() {
            return "version %d of %s".formatted(version, key);
        }
    }

    /** The observations of one version. A watcher can report its end before its write returns. */
    private static final class Observations {
        @Nullable Lifetime lifetime;
        long lastPresent = Long.MIN_VALUE;
        long firstAbsent = NEVER;
    }

    private record LeaseEnd(String lease, Lifetime lifetime, long time) {}

    private final ProblemLog problems;

    @GuardedBy("this")
    private final Map<KeyVersion, Observations> versions = new HashMap<>();

    @GuardedBy("this")
    private final Map<Bytes, Long> highestVersions = new HashMap<>();

    @GuardedBy("this")
    private final List<LeaseEnd> leaseEnds = new ArrayList<>();

    public ExpiryAudit(ProblemLog problems) {
        this.problems = problems;
    }

    /** Records an acknowledged write. The writes of a key must be sequential. */
    public synchronized void recordWrite(Bytes key, long version, Lifetime lifetime) {
        Long previous = highestVersions.put(key, version);
        if (previous != null && version <= previous) {
            problems.report(
                    Kind.REUSED_VERSION,
                    "%s got version %d after version %d".formatted(key, version, previous));
        }
        observations(key, version).lifetime = lifetime;
    }

    /** Records that a request sent at {@code start} found this version. */
    public synchronized void recordPresent(Bytes key, long version, long start) {
        Observations observations = observations(key, version);
        observations.lastPresent = Math.max(observations.lastPresent, start);
    }

    /** Records that a response or an event received at {@code end} shows that a version expired. */
    public synchronized void recordExpired(Bytes key, long version, long end) {
        Observations observations = observations(key, version);
        observations.firstAbsent = Math.min(observations.firstAbsent, end);
    }

    /** Records that a response received at {@code end} shows that a lease has ended. */
    public synchronized void recordLeaseEnded(String lease, Lifetime lifetime, long end) {
        leaseEnds.add(new LeaseEnd(lease, lifetime, end));
    }

    @GuardedBy("this")
    private Observations observations(Bytes key, long version) {
        return versions.computeIfAbsent(new KeyVersion(key, version), _ -> new Observations());
    }

    /** Returns the number of versions whose expiry was observed. */
    public synchronized long expirations() {
        return versions.values().stream().filter(each -> each.firstAbsent != NEVER).count();
    }

    /** Reports all violations. Call it once, after the workload has stopped. */
    public synchronized void check() {
        versions.forEach(this::check);
        leaseEnds.forEach(end -> checkNotEarly("lease " + end.lease, end.lifetime, end.time));
    }

    private void check(KeyVersion version, Observations observations) {
        Lifetime lifetime = observations.lifetime;
        if (lifetime == null) {
            return; // the outcome of its write is unknown
        }
        checkNotEarly(version.toString(), lifetime, observations.firstAbsent);
        if (observations.lastPresent > observations.firstAbsent) {
            problems.report(Kind.NOT_EXPIRED, version + " was found after it had expired");
        } else if (observations.lastPresent > lifetime.latestEnd()) {
            problems.report(Kind.NOT_EXPIRED, version + " was found after its lease was revoked");
        }
    }

    private void checkNotEarly(String subject, Lifetime lifetime, long end) {
        if (end >= lifetime.earliestEnd()) {
            return;
        }
        problems.report(
                Kind.EARLY_EXPIRY,
                lifetime.isUnlimited()
                        ? subject + " expired although it has no expiry"
                        : "%s expired at %.3f s, at least %.1f ms early"
                                .formatted(
                                        subject, end / 1e9, (lifetime.earliestEnd() - end) / 1e6));
    }
}
