package io.flaredb.server.admission;

import io.flaredb.rpc.auth.CallerIdentity;
import java.util.concurrent.Semaphore;

/**
 * The memory for one part of the locks and elections that a node serves. A user may hold three
 * quarters of it. Thread-safe.
 */
public final class RecipeMemory {
    private final Semaphore freeBytes;
    private final UserQuota quota = new UserQuota();
    private final long userBytes;

    public RecipeMemory(long maxBytes) {
        this.freeBytes = new Semaphore(Math.toIntExact(maxBytes));
        this.userBytes = maxBytes * 3 / 4;
    }

    public boolean tryReserve(CallerIdentity caller, int sizeBytes) {
        if (!freeBytes.tryAcquire(sizeBytes)) {
            return false;
        }
        if (quota.tryReserve(caller.userName(), sizeBytes, userBytes)) {
            return true;
        }
        freeBytes.release(sizeBytes);
        return false;
    }

    public void release(CallerIdentity caller, int sizeBytes) {
        quota.release(caller.userName(), sizeBytes);
        freeBytes.release(sizeBytes);
    }
}
