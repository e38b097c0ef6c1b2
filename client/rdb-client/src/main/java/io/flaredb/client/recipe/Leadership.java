package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.text.StrictUtf8;
import java.util.concurrent.CompletableFuture;

/** One term as the leader of an {@link Election}. Closing it resigns. */
public interface Leadership extends HeldLock {
    /**
     * Publishes a new value without another election. This increases the {@linkplain #token token},
     * so a {@linkplain #guard guard} that was obtained earlier no longer matches.
     *
     * @return false if the caller is no longer the leader; nothing was changed
     * @throws UnavailableException if the cluster is unavailable, or if another call of this method
     *     is in flight; nothing was changed
     * @throws OutcomeUnknownException if no response arrived in time. The write may still be in
     *     flight, and a late response updates the token. The leadership is lost if the write ends
     *     without a response.
     */
    boolean proclaim(Bytes value);

    /** Like {@link #proclaim(Bytes)}, with a value in UTF-8. */
    default boolean proclaim(String value) {
        return proclaim(StrictUtf8.encode("value", value));
    }

    /** The non-blocking form of {@link #proclaim}. */
    CompletableFuture<Boolean> proclaimAsync(Bytes value);

    /** Passes the leadership to the next candidate. The same as {@link #close}. */
    default void resign() {
        close();
    }
}
