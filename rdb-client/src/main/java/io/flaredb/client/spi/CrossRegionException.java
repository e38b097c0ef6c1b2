package io.flaredb.client.spi;

import io.flaredb.bytes.Bytes;

/** The keys of a write are not all in one region. Never leaves this package. */
public final class CrossRegionException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final long regionId;
    private final transient Bytes outside;

    /**
     * @param regionId of the first key
     * @param outside a key of another region
     */
    public CrossRegionException(long regionId, Bytes outside) {
        super(
                "key " + outside + " is not in region " + Long.toUnsignedString(regionId),
                null,
                false,
                false);
        this.regionId = regionId;
        this.outside = outside;
    }

    public long regionId() {
        return regionId;
    }

    public Bytes outside() {
        return outside;
    }
}
