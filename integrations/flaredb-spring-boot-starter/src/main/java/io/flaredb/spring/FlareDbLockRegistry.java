package io.flaredb.spring;

import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.recipe.Recipes;
import java.time.Duration;
import java.util.UUID;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.util.Assert;

/**
 * A Spring Integration registry of reentrant, cluster-wide locks. Thread-safe.
 *
 * <p>The registry uses memory only for keys that a thread holds or waits for, and the client renews
 * held locks. The application therefore never has to expire or renew a lock.
 */
public final class FlareDbLockRegistry implements LockRegistry<FlareDbLock> {
    private final Recipes recipes;
    private final String prefix;
    private final Duration ttl;

    /**
     * Creates a registry. Sends no request.
     *
     * @param prefix is prepended to every key; between 1 and 4,000 bytes. The client needs read and
     *     write permission for it.
     * @param ttl how long a lock outlives a crashed holder; between 1 s and 10 years
     * @throws InvalidRequestException if an argument is out of range
     */
    public FlareDbLockRegistry(FlareDb db, String prefix, Duration ttl) {
        this.recipes = db.recipes();
        this.prefix = prefix;
        this.ttl = ttl;
        recipes.lock(prefix, ttl); // validates both
    }

    /**
     * Returns the lock for a key. All results for the same key are interchangeable. Sends no
     * request.
     *
     * @param lockKey a string, or a UUID or a number, which stands for its text. The text of other
     *     types may differ between processes.
     * @throws IllegalArgumentException if the key has another type, or contains U+0000, which
     *     separates a lock's name from its waiters
     * @throws InvalidRequestException if the prefix and the key together exceed 4,000 bytes
     */
    @Override
    public FlareDbLock obtain(Object lockKey) {
        Assert.isTrue(
                lockKey instanceof String || lockKey instanceof UUID || lockKey instanceof Number,
                () ->
                        "lock key is a %s; it must be a String, a UUID or a Number"
                                .formatted(lockKey.getClass().getName()));
        String key = lockKey.toString();
        Assert.doesNotContain(key, "\0", "a lock key must not contain U+0000");
        return recipes.reentrantLock(prefix + key, ttl);
    }
}
