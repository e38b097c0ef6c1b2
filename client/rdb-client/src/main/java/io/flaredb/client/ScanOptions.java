package io.flaredb.client;

/**
 * The settings of a scan. Immutable. Start from {@link #DEFAULT} and override what you need:
 *
 * <pre>{@code
 * db.raw().scan(range, ScanOptions.DEFAULT.withReverse(true).withLimit(10)) // the last ten entries
 * }</pre>
 */
public final class ScanOptions {
    /** Returns all entries with their values, in ascending key order. */
    public static final ScanOptions DEFAULT = new ScanOptions(Long.MAX_VALUE, false, false);

    private final long limit;
    private final boolean reverse;
    private final boolean keysOnly;

    private ScanOptions(long limit, boolean reverse, boolean keysOnly) {
        if (limit < 0) {
            throw new InvalidRequestException("limit is " + limit + "; it must not be negative");
        }
        this.limit = limit;
        this.reverse = reverse;
        this.keysOnly = keysOnly;
    }

    /**
     * Sets the maximum number of entries to return; 0 or more.
     *
     * @throws InvalidRequestException if the value is out of range
     */
    public ScanOptions withLimit(long limit) {
        return new ScanOptions(limit, reverse, keysOnly);
    }

    /**
     * Sets whether to start at the end of the range and return keys in descending order. The bounds
     * keep their meaning: the start is inclusive and the end is exclusive.
     */
    public ScanOptions withReverse(boolean reverse) {
        return new ScanOptions(limit, reverse, keysOnly);
    }

    /**
     * Sets whether to return empty values instead of the stored ones. CAS entries still have their
     * versions.
     */
    public ScanOptions withKeysOnly(boolean keysOnly) {
        return new ScanOptions(limit, reverse, keysOnly);
    }

    /** Returns the setting of {@link #withLimit}. */
    public long limit() {
        return limit;
    }

    /** Returns the setting of {@link #withReverse}. */
    public boolean reverse() {
        return reverse;
    }

    /** Returns the setting of {@link #withKeysOnly}. */
    public boolean keysOnly() {
        return keysOnly;
    }
}
