package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;

/** The first bytes of a value, and the size of the complete value. */
public record ValueExcerpt(Bytes start, int sizeBytes) {
    private static final int PREVIEW_BYTES = 160;

    /** The pages can edit values up to this size. In Base64, it fits into an HTTP request. */
    private static final int EDITOR_BYTES = 64 * 1024;

    public static ValueExcerpt preview(Bytes value) {
        return of(value, PREVIEW_BYTES);
    }

    public static ValueExcerpt forEditor(Bytes value) {
        return of(value, EDITOR_BYTES);
    }

    private static ValueExcerpt of(Bytes value, int maxBytes) {
        return new ValueExcerpt(value.slice(0, Math.min(value.size(), maxBytes)), value.size());
    }
}
