package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.kv.LeaseStatus;
import java.nio.charset.StandardCharsets;
import java.util.NavigableMap;
import java.util.TreeMap;

/** The facts that clients have learned about one lease. A contradiction fails the run. */
final class LeaseHistory {
    private static final long NEVER = Long.MAX_VALUE;

    final Bytes id;
    final long ttlMillis;
    private final World world;

    /** The deadline that the grant and the renewals had promised by each time. */
    private final NavigableMap<Long, Long> promises = new TreeMap<>();

    private long guaranteedUntilNanos;
    private int unacknowledgedRenewals;
    private boolean revocationSent;
    private boolean revoked;
    private long endedNanos = NEVER;
    private long releasedNanos = NEVER;
    private String endEvidence = "";

    LeaseHistory(World world, Bytes id, long ttlMillis, long grantSentNanos) {
        this.world = world;
        this.id = id;
        this.ttlMillis = ttlMillis;
        this.guaranteedUntilNanos = grantSentNanos + ttlMillis * MILLISECOND;
        promises.put(world.nowNanos(), guaranteedUntilNanos);
    }

    void onRenewalSent() {
        unacknowledgedRenewals++;
    }

    void onRenewed(long sentNanos) {
        unacknowledgedRenewals--;
        promises.put(
                world.nowNanos(),
                Math.max(promises.lastEntry().getValue(), sentNanos + ttlMillis * MILLISECOND));
        onAlive(sentNanos, ttlMillis, "renewal");
    }

    /** Records that a request found the lease, with a time that remains from its sending. */
    void onAlive(long sentNanos, long remainingMillis, String evidence) {
        if (sentNanos > endedNanos) {
            fail("has ended (" + endEvidence + "), but a later " + evidence + " found it");
        }
        guaranteedUntilNanos =
                Math.max(guaranteedUntilNanos, sentNanos + remainingMillis * MILLISECOND);
        if (remainingMillis > 0) {
            checkNotEarly();
        }
    }

    void onStatus(long sentNanos, LeaseStatus status) {
        if (status.getTtlMs() == 0) {
            onEnded("a read");
        } else if (status.getTtlMs() != ttlMillis) {
            fail("has a TTL of " + status.getTtlMs() + " ms instead of " + ttlMillis);
        } else {
            checkRemaining(sentNanos, status.getRemainingMs());
            // The time holds "unless it is renewed". A renewal that was logged before the read
            // replaces a grace period with a deadline that may be earlier.
            boolean overlapsRenewal = unacknowledgedRenewals > 0 || promises.lastKey() > sentNanos;
            onAlive(sentNanos, overlapsRenewal ? 0 : status.getRemainingMs(), "read");
        }
    }

    /** Finds a deadline that has moved, even if the lease is renewed or outlives the run. */
    private void checkRemaining(long sentNanos, long remainingMillis) {
        long promisedMillis =
                (promises.floorEntry(sentNanos).getValue() - world.nowNanos()) / MILLISECOND;
        if (remainingMillis < promisedMillis) {
            fail("has %d ms left instead of %d ms".formatted(remainingMillis, promisedMillis));
        }
    }

    void onEnded(String evidence) {
        if (!hasEnded()) {
            endedNanos = world.nowNanos();
            endEvidence = evidence;
            world.trace("checker", this + " has ended: " + evidence);
            world.reached(revocationSent ? "lease revoked" : "lease expired");
            checkNotEarly();
        }
    }

    private void checkNotEarly() {
        if (!revocationSent && endedNanos < guaranteedUntilNanos) {
            long earlyMillis = (guaranteedUntilNanos - endedNanos) / MILLISECOND;
            fail("has ended " + earlyMillis + " ms early: " + endEvidence);
        }
    }

    void onRevocationSent() {
        revocationSent = true;
    }

    /** Records a revocation that has also deleted the keys in all regions. */
    void onRevoked(long sentNanos, boolean wasAlive) {
        if (wasAlive) {
            onAlive(sentNanos, 0, "revocation");
            if (revoked) {
                fail("was revoked twice");
            }
            revoked = true;
        }
        onEnded("a revocation");
        releasedNanos = Math.min(releasedNanos, world.nowNanos());
    }

    /** Records that a read found a key of the lease. */
    void onKeyFound(long sentNanos, String key) {
        if (sentNanos > releasedNanos) {
            fail("still has the key " + key + " after its revocation");
        }
    }

    /** Returns the time for which the lease must still last, which may be negative. */
    long guaranteedNanos() {
        return guaranteedUntilNanos - world.nowNanos();
    }

    boolean hasEnded() {
        return endedNanos != NEVER;
    }

    boolean mayHaveEnded() {
        return revocationSent || world.nowNanos() >= guaranteedUntilNanos;
    }

    private void fail(String problem) {
        world.fail(this + " " + problem);
    }

    @Override
    public String toString() {
        return "lease " + new String(id.unsafeArray(), 0, Long.BYTES, StandardCharsets.US_ASCII);
    }
}
