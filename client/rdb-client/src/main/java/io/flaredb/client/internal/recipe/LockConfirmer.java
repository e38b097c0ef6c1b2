package io.flaredb.client.internal.recipe;

import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.keepalive.LeaseTransport;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Confirms each held lock by reading its key, on the schedule of a lease renewal. Thread-safe.
 *
 * <p>A renewed lease does not prove that the lock is held: the key may have been deleted while its
 * watch was denied, disconnected or stalled. A confirmation is therefore a second, local lease,
 * which a successful read renews.
 */
final class LockConfirmer implements LeaseTransport {
    private final Map<LeaseId, LockHold> holds = new ConcurrentHashMap<>();
    private final LeaseRenewer schedule;

    LockConfirmer(Timer timer) {
        this.schedule =
                new LeaseRenewer(
                        this,
                        timer::after,
                        System::nanoTime,
                        Runnable::run,
                        Runnable::run,
                        ClientMetrics.NONE);
    }

    /** Returns the confirmation of a lock that was just acquired. Closing it does not block. */
    Lease start(LockHold hold, LeaseId id, Duration ttl) {
        holds.put(id, hold);
        return schedule.manage(id, ttl, schedule.now(), Duration.ZERO);
    }

    @Override
    public void renew(List<LeaseId> ids, Duration timeout, RenewalListener listener) {
        for (LeaseId id : ids) {
            LockHold hold = holds.get(id);
            if (hold == null) {
                listener.onFailure(id);
                continue;
            }
            hold.readKey()
                    .whenComplete((confirmed, error) -> {
                        if (error == null && confirmed) {
                            listener.onResponse(id, true);
                        } else {
                            listener.onFailure(id);
                        }
                    });
        }
    }

    @Override
    public CompletableFuture<Void> revoke(LeaseId id, Duration timeout) {
        holds.remove(id);
        return CompletableFuture.completedFuture(null);
    }

    void close() {
        schedule.close();
    }
}
