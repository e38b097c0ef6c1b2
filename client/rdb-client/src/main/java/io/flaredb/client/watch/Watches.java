package io.flaredb.client.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import java.util.concurrent.Flow;

/**
 * Streams the changes of CAS keys to the application.
 *
 * <pre>{@code
 * try (Watch watch = db.watches().watch(KeyRange.startingWith(prefix), System.out::println)) {
 *     ...
 * }
 * }</pre>
 *
 * <p>A watch delivers every committed change once. The events of one key are in order; the events
 * of different regions are not ordered. A watch resumes by itself after a leader change, a restart
 * or a lost connection, and retries without a time limit. If the store no longer has the history
 * that the watch needs, the watch delivers {@link WatchEvent.Resync} and the current state.
 */
public interface Watches {
    /**
     * Starts a watch and returns when it is established in all regions of the range. The watch
     * delivers every change that is committed after this method has returned. The listener may
     * receive its first events just before this method returns.
     *
     * @throws InvalidRequestException if the range is empty or a bound is too long, or if the
     *     cursor belongs to another cluster or another range
     * @throws AccessDeniedException if the caller may not read the whole range
     * @throws RequestRejectedException if a store has reached a limit on the number of watches
     * @throws UnavailableException if the watch is not established within the client's timeout
     */
    Watch watch(KeyRange range, WatchOptions options, WatchListener listener);

    /** Watches the future changes of a range. */
    default Watch watch(KeyRange range, WatchListener listener) {
        return watch(range, WatchOptions.DEFAULT, listener);
    }

    /** Watches one key. */
    Watch watch(Bytes key, WatchOptions options, WatchListener listener);

    /** Watches the future changes of one key. */
    default Watch watch(Bytes key, WatchListener listener) {
        return watch(key, WatchOptions.DEFAULT, listener);
    }

    /**
     * Returns a publisher that starts a separate watch for each subscriber. The watch reads from
     * the stores only as fast as the subscriber requests events. The errors of {@link
     * #watch(KeyRange, WatchOptions, WatchListener)} arrive at {@code onError}. The stream never
     * completes normally; cancel the subscription to close the watch.
     *
     * <p>The watch is established some time after {@code subscribe} has returned. Use {@link
     * WatchOptions#withInitialState} or {@link WatchOptions#from} for a defined starting point.
     */
    Flow.Publisher<WatchEvent> publisher(KeyRange range, WatchOptions options);

    /** Returns the non-blocking form of this interface. */
    AsyncWatches async();
}
