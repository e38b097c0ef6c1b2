package io.flaredb.client.session;

/** A region does not remember the number of a write. Never leaves this package. */
public final class SessionExpiredException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final long minSessionStartMs;

    /**
     * @param rememberedFromMs a session that begins then or later is not taken for a forgotten one
     */
    public SessionExpiredException(String message, long rememberedFromMs) {
        super(message, null, false, false);
        this.minSessionStartMs = rememberedFromMs;
    }

    public long minSessionStartMs() {
        return minSessionStartMs;
    }
}
