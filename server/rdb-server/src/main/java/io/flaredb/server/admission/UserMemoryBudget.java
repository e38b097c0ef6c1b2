package io.flaredb.server.admission;

import java.util.concurrent.Semaphore;

/** A memory budget with a {@link UserQuota}. Thread-safe. */
public final class UserMemoryBudget {
    private final Semaphore freeBytes;
    private final UserQuota quota = new UserQuota();
    private final long maxUserBytes;

    /** Creates a budget of which a user may hold three quarters. */
    public UserMemoryBudget(long maxBytes) {
        this(maxBytes, maxBytes * 3 / 4);
    }

    public UserMemoryBudget(long maxBytes, long maxUserBytes) {
        this.freeBytes = new Semaphore(Math.toIntExact(maxBytes));
        this.maxUserBytes = maxUserBytes;
    }

    public boolean tryReserve(String user, int sizeBytes) {
        if (!quota.tryReserve(user, sizeBytes, maxUserBytes)) {
            return false;
        }
        boolean fits = freeBytes.tryAcquire(sizeBytes);
        if (!fits) {
            quota.release(user, sizeBytes);
        }
        return fits;
    }

    public void release(String user, int sizeBytes) {
        quota.release(user, sizeBytes);
        freeBytes.release(sizeBytes);
    }
}
