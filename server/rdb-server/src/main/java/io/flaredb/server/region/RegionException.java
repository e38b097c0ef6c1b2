package io.flaredb.server.region;

import io.flaredb.proto.kv.RegionError;

/**
 * Indicates that a request was rejected without effect. {@link #error()} is the region error to
 * return to the client.
 */
public final class RegionException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final RegionError error;

    public RegionException(RegionError error) {
        // No stack trace: a busy store throws this thousands of times per second.
        super(describe(error), null, false, false);
        this.error = error;
    }

    private static String describe(RegionError error) {
        if (error.hasServerIsBusy()) {
            return error.getServerIsBusy().getMessage();
        }
        return error.hasStoreNotWritable()
                ? error.getStoreNotWritable().getReason()
                : error.getKindCase().name();
    }

    public RegionError error() {
        return error;
    }
}
