package io.flaredb.client.snapshot;

import io.flaredb.client.InvalidRequestException;

/**
 * A snapshot has expired or was closed, or all replicas of a region have restarted or moved since
 * it was opened. Earlier results remain valid. Open a new snapshot and start again.
 */
public final class SnapshotLostException extends InvalidRequestException {
    private static final long serialVersionUID = 1;

    /** Creates the exception for the snapshot with this timestamp. */
    public SnapshotLostException(long timestamp) {
        super(
                "snapshot "
                        + Long.toUnsignedString(timestamp)
                        + " has expired, was closed, or was lost because its replicas restarted or moved; open a new snapshot");
    }

    private SnapshotLostException(SnapshotLostException cause) {
        super(cause.getMessage(), cause);
    }

    @Override
    public SnapshotLostException withCallerStack() {
        return new SnapshotLostException(this);
    }
}
