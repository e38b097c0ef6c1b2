package io.flaredb.server.admission;

import io.flaredb.net.flow.CongestionWindow;
import org.jspecify.annotations.Nullable;

/**
 * A memory budget with two additional reserves, so that large requests cannot starve small ones and
 * no other request can starve lease renewals. Thread-safe.
 */
public final class TieredMemoryBudget {
    /** Each reserve is this fraction of the shared budget. */
    private static final int RESERVE_DIVISOR = 8;

    private final RequestMemoryBudget shared;
    private final RequestMemoryBudget small;
    private final RequestMemoryBudget renewals;

    public TieredMemoryBudget(long sharedBytes) {
        this.shared = new RequestMemoryBudget(sharedBytes);
        this.small = new RequestMemoryBudget(sharedBytes / RESERVE_DIVISOR);
        this.renewals = new RequestMemoryBudget(sharedBytes / RESERVE_DIVISOR);
    }

    /**
     * Reserves memory for a request.
     *
     * @return the budget to release it to, or null if the request is rejected
     */
    public @Nullable RequestMemoryBudget tryReserve(long requestBytes, boolean isRenewal) {
        if (isRenewal && renewals.tryReserve(requestBytes)) {
            return renewals;
        }
        if (shared.tryReserve(requestBytes)) {
            return shared;
        }
        return requestBytes < CongestionWindow.MIN_REQUEST_BYTES && small.tryReserve(requestBytes)
                ? small
                : null;
    }

    /** Returns the budget without the reserves. */
    public RequestMemoryBudget shared() {
        return shared;
    }

    long reservedBytes() {
        return shared.reservedBytes() + small.reservedBytes() + renewals.reservedBytes();
    }

    /** Returns whether no memory is reserved. */
    public boolean isEmpty() {
        return reservedBytes() == 0;
    }

    /** Rejects all further reservations. */
    public void close() {
        shared.close();
        small.close();
        renewals.close();
    }
}
