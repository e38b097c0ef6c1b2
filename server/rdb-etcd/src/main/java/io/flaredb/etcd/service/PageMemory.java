package io.flaredb.etcd.service;

import com.google.common.collect.MapMaker;
import io.flaredb.etcd.mvcc.LargeRequestMemory;
import io.flaredb.rpc.auth.CallerIdentity;
import java.util.Map;
import java.util.concurrent.Semaphore;

/**
 * The memory for the pages of large responses. Calls get it in turn, and one user at most half of
 * it. Thread-safe.
 */
public final class PageMemory {
    /** All key spaces share the heap. */
    public static final PageMemory OF_PROCESS =
            new PageMemory(Math.toIntExact(LargeRequestMemory.OF_PROCESS.maxBytes() / 3));

    private final Semaphore total;
    private final int userBytes;
    private final Map<String, Semaphore> byUser = new MapMaker().weakValues().makeMap();

    public PageMemory(int maxBytes) {
        total = new Semaphore(maxBytes, true);
        userBytes = Math.ceilDiv(maxBytes, 2);
    }

    /** Blocks until it is the caller's turn. A page that exceeds a user's share takes all of it. */
    Permit acquire(CallerIdentity caller, long sizeBytes) {
        Semaphore share =
                byUser.computeIfAbsent(caller.userName(), unused -> new Semaphore(userBytes, true));
        int permits = Math.clamp(sizeBytes, 1, userBytes);
        share.acquireUninterruptibly(permits);
        total.acquireUninterruptibly(permits);
        return new Permit(share, permits);
    }

    /** The memory of one page. */
    final class Permit {
        private final Semaphore share;
        private final int permits;
        private final LargeRequestMemory.Reservation counted =
                LargeRequestMemory.OF_PROCESS.newReservation();

        private Permit(Semaphore share, int permits) {
            this.share = share;
            this.permits = permits;
            counted.add(permits);
        }

        boolean areOthersWaiting() {
            return share.hasQueuedThreads() || total.hasQueuedThreads();
        }

        /** Call it once. */
        void release() {
            counted.close();
            total.release(permits);
            share.release(permits);
        }
    }
}
