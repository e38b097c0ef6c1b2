package io.flaredb.console.keys;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.rpc.auth.CallerIdentity;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the feeds of the pages that follow a prefix. At the limit, a new feed replaces the least
 * recently polled one, whose page then reports a gap. Thread-safe.
 */
public final class ChangeFeedRegistry {
    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(20);

    private record FeedKey(CallerIdentity owner, @Nullable UUID id) {}

    private final Cache<FeedKey, ChangeFeed> feeds;

    public ChangeFeedRegistry(int maxFeeds) {
        feeds =
                CacheBuilder.newBuilder()
                        .concurrencyLevel(1)
                        .maximumSize(maxFeeds)
                        .expireAfterAccess(IDLE_TIMEOUT)
                        .<FeedKey, ChangeFeed>removalListener(
                                removed -> Objects.requireNonNull(removed.getValue()).close())
                        .build();
    }

    /**
     * Returns the new changes of a feed. Opens another feed if that one has ended, or if the user's
     * permissions have changed.
     */
    public ChangeFeed.Batch poll(ConsoleUser user, @Nullable UUID id, KeyRange range) {
        FlareDb db = user.db(); // also keeps the client of an open feed from expiring
        List<KeyRange> readable = user.readable(range);
        FeedKey key = new FeedKey(user.identity(), id);
        ChangeFeed feed = feeds.getIfPresent(key);
        if (feed == null || !feed.serves(readable)) {
            feeds.invalidate(key);
            feed = new ChangeFeed(readable);
            try {
                feed.open(db);
            } catch (RuntimeException e) {
                feed.close();
                throw e;
            }
            feeds.put(new FeedKey(user.identity(), feed.id()), feed);
        }
        return feed.drain();
    }

    /** Closes the feeds that are no longer polled. */
    public void closeIdle() {
        feeds.cleanUp();
    }
}
