package io.flaredb.client.recipe;

import io.flaredb.client.watch.WatchListener;
import java.util.Optional;

/**
 * Receives the leaders of an {@link Election}. Its callbacks run like those of a {@link
 * WatchListener}.
 */
@FunctionalInterface
public interface ElectionListener {
    /**
     * Reports the current leader, or empty if there is none. A listener that has fallen behind the
     * retained history skips to the latest leader.
     */
    void onLeader(Optional<ElectedLeader> leader);

    /** Reports that the observation has ended; see {@link WatchListener#onError}. */
    default void onError(Throwable error) {
        System.getLogger(ElectionListener.class.getName())
                .log(System.Logger.Level.WARNING, "observing an election has failed", error);
    }
}
