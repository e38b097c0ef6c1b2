package io.flaredb.client;

/**
 * The settings of a scan. Start from {@link #DEFAULT} and override what you need:
 *
 * <pre>{@code
 * db.raw().scan(range, ScanOptions.DEFAULT.withReverse(true).withLimit(10)) // the last ten entries
 * }</pre>
 *
 * @param limit the maximum number of entries to return; 0 or more
 * @param reverse whether to start at the end of the range and return keys in descending order. The
 *     bounds keep their meaning: the start is inclusive and the end is exclusive.
 * @param keysOnly whether to return empty values instead of the stored ones. CAS entries still have
 *     their versions.
 */
public record ScanOptions(long limit, boolean reverse, boolean keysOnly) {
    /** Returns all entries with their values, in ascending key order. */
    public static final ScanOptions DEFAULT = new ScanOptions(Long.MAX_VALUE, false, false);

    /**
     * Validates the settings.
     *
     * @throws InvalidRequestException if the limit is negative
     */
    public ScanOptions {
        if (limit < 0) {
            throw new InvalidRequestException("limit is " + limit + "; it must not be negative");
        }
    }

    public ScanOptions withLimit(long limit) {
        return new ScanOptions(limit, reverse, keysOnly);
    }

    public ScanOptions withReverse(boolean reverse) {
        return new ScanOptions(limit, reverse, keysOnly);
    }

    public ScanOptions withKeysOnly(boolean keysOnly) {
        return new ScanOptions(limit, reverse, keysOnly);
    }
}
