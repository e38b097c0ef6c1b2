package io.flaredb.kv.command;

/**
 * A period in which a region could not commit writes, so that its leases could not be renewed.
 *
 * @param endMillis the end of the period in region time; not negative
 * @param durationMillis the region time that passed during the period; not negative
 */
public record Outage(long endMillis, long durationMillis) {
    /** Precedes every lease. */
    public static final Outage NONE = new Outage(0, 0);

    public Outage {
        if (endMillis < 0 || durationMillis < 0) {
            throw new IllegalArgumentException(
                    "an outage ends at %d ms and lasts %d ms; neither may be negative"
                            .formatted(endMillis, durationMillis));
        }
    }
}
