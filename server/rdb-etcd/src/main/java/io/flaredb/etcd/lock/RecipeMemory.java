package io.flaredb.etcd.lock;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.admission.UserQuota;
import java.util.concurrent.Semaphore;

/**
 * The memory for one kind of Lock and Election calls. A user may hold three quarters of it.
 * Thread-safe.
 */
final class RecipeMemory {
    private final Semaphore freeBytes;
    private final UserQuota quota = new UserQuota();
    private final long userBytes;

    RecipeMemory(long maxBytes) {
        this.freeBytes = new Semaphore(Math.toIntExact(maxBytes));
        this.userBytes = maxBytes * 3 / 4;
    }

    boolean tryReserve(CallerIdentity caller, int sizeBytes) {
        if (!freeBytes.tryAcquire(sizeBytes)) {
            return false;
        }
        if (quota.tryReserve(caller.userName(), sizeBytes, userBytes)) {
            return true;
        }
        freeBytes.release(sizeBytes);
        return false;
    }

    void release(CallerIdentity caller, int sizeBytes) {
        quota.release(caller.userName(), sizeBytes);
        freeBytes.release(sizeBytes);
    }
}
