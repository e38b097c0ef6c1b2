package io.flaredb.pd.tso;

/**
 * The timestamp oracle's time source. It may jump in either direction without breaking timestamp
 * order.
 */
@FunctionalInterface
public interface WallClock {
    /**
     * Returns milliseconds since the Unix epoch. Called on every allocation, so it must not block.
     */
    long millis();
}
