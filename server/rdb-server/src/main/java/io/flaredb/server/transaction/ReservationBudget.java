package io.flaredb.server.transaction;

import io.flaredb.server.admission.UserQuota;
import java.util.concurrent.Semaphore;

/** The memory for reservations and their waiting reads. A user gets at most half. Thread-safe. */
final class ReservationBudget {
    private final Semaphore freeBytes;
    private final UserQuota quota = new UserQuota();
    private final int maxUserBytes;

    ReservationBudget(int maxBytes) {
        this.freeBytes = new Semaphore(maxBytes);
        this.maxUserBytes = maxBytes / 2;
    }

    boolean tryAcquire(String user, int bytes) {
        if (bytes > maxUserBytes || !quota.tryReserve(user, bytes, maxUserBytes)) {
            return false;
        }
        boolean fits = freeBytes.tryAcquire(bytes);
        if (!fits) {
            quota.release(user, bytes);
        }
        return fits;
    }

    void release(String user, int bytes) {
        quota.release(user, bytes);
        freeBytes.release(bytes);
    }
}
