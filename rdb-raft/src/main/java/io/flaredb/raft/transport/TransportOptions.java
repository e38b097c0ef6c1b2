package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.option.NodeOptions;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntSupplier;

/**
 * A group's options, and the way from there to its store's connections: the library makes the
 * client of a group by itself and hands it nothing but these.
 */
public final class TransportOptions extends NodeOptions {
    /**
     * A request to install a snapshot is answered when the region is copied, which takes as long as
     * there is data. Given up and sent again, it would make the follower begin anew, with a newer
     * snapshot, and never come to an end. A follower that is gone needs no limit: its connection
     * breaks, or is found dead, and that fails the call.
     */
    private static final Duration LONGEST_COPY = Duration.ofDays(1);

    private final ConnectionPool links;
    private final LeaseVoteGuard elections;
    private final AtomicInteger installing;
    private final IntSupplier catchUpMargin;

    /**
     * @param elections the store's
     * @param installing how many followers are being sent the records at present: counted here
     * @param catchUpMargin how many entries a new replica may be behind when it begins to vote
     */
    public TransportOptions(
            ConnectionPool links,
            LeaseVoteGuard elections,
            AtomicInteger installing,
            IntSupplier catchUpMargin) {
        this.links = links;
        this.elections = elections;
        this.installing = installing;
        this.catchUpMargin = catchUpMargin;
        setRpcInstallSnapshotTimeout((int) LONGEST_COPY.toMillis());
    }

    /** Asked for each time that the library begins to wait for a new replica. */
    @Override
    public int getCatchupMargin() {
        return catchUpMargin.getAsInt();
    }

    ConnectionPool links() {
        return links;
    }

    LeaseVoteGuard elections() {
        return elections;
    }

    AtomicInteger installing() {
        return installing;
    }
}
