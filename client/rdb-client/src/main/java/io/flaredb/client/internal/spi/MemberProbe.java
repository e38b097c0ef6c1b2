package io.flaredb.client.internal.spi;

/**
 * The response of a member of the placement driver to a client's probe.
 *
 * @param impairment why the member avoids leadership, or an empty string
 */
public record MemberProbe(long id, String address, Result result, String impairment) {
    /** What has responded at the member's address. */
    public enum Result {
        UP,
        SILENT,
        /** A server without the member's data. */
        WIPED
    }

    public boolean isUp() {
        return result == Result.UP;
    }
}
