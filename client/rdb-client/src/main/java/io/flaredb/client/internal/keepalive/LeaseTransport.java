package io.flaredb.client.internal.keepalive;

import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Sends the requests of a {@link LeaseRenewer}. Its methods neither block nor throw. */
public interface LeaseTransport {
    /** Receives exactly one result for each lease of a renewal, on any thread. */
    interface RenewalListener {
        /**
         * The region has responded.
         *
         * @param live false if the lease has ended
         */
        void onResponse(LeaseId id, boolean live);

        /** The request has failed or timed out. */
        void onFailure(LeaseId id);
    }

    /** Renews distinct leases. A slow region does not delay the results of the other regions. */
    void renew(List<LeaseId> ids, Duration timeout, RenewalListener listener);

    /** Revokes a lease. The timeout applies to each step of deleting its keys. */
    CompletableFuture<Void> revoke(LeaseId id, Duration timeout);
}
