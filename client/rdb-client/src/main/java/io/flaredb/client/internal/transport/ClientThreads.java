package io.flaredb.client.internal.transport;

import com.google.common.util.concurrent.RateLimiter;
import io.flaredb.net.flow.Timer;
import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One client's reference to its event loops and timer threads. The threads stop when their last
 * reference is closed. Thread-safe.
 */
public final class ClientThreads implements AutoCloseable {
    /** The name of the timer thread for leases and locks. */
    public static final String LEASE_TIMER = "flaredb-lease-timer";

    /**
     * A search opens up to nine connections, so those of many clients would overload the remaining
     * nodes.
     */
    private static final int MAX_RECENT_SEARCHES = 32;

    private static final int RETRIES_PER_SECOND = 50;

    private static final Map<Object, Group> GROUPS = new HashMap<>(); // guarded by itself

    private final Object key;
    private final Group group;
    private boolean closed; // guarded by GROUPS

    /** The mutable state is guarded by {@link #GROUPS}. */
    private static final class Group {
        final MonitoredLoops requests;
        final MonitoredLoops watches = new MonitoredLoops(ChannelPool.LOOPS);
        final MonitoredLoops coordination = new MonitoredLoops(1);
        final MonitoredLoops probes = new MonitoredLoops(1);
        final Map<String, Timer> timers = new HashMap<>();
        final Semaphore searchPermits = new Semaphore(MAX_RECENT_SEARCHES);
        final RateLimiter retries = RateLimiter.create(RETRIES_PER_SECOND);
        final RateLimiter coordinationRetries = RateLimiter.create(RETRIES_PER_SECOND);
        int references;

        Group(@Nullable EventLoopGroup requestLoops) {
            requests =
                    requestLoops == null
                            ? new MonitoredLoops(ChannelPool.LOOPS)
                            : new MonitoredLoops(requestLoops);
        }
    }

    /** The application's code that can block the threads. */
    private record SharingKey(
            Executor executor, ChannelCredentials credentials, @Nullable Supplier<String> token) {}

    private ClientThreads(Object key, @Nullable EventLoopGroup requestLoops) {
        this.key = key;
        synchronized (GROUPS) {
            this.group = GROUPS.computeIfAbsent(key, _ -> new Group(requestLoops));
            group.references++;
        }
    }

    /**
     * Returns the threads of all clients with this executor, these credentials and this token
     * supplier. None of them can therefore block a client that does not use it.
     */
    public static ClientThreads shared(
            Executor executor, ChannelCredentials credentials, @Nullable Supplier<String> token) {
        return new ClientThreads(new SharingKey(executor, credentials, token), null);
    }

    /**
     * Returns threads that no other client uses.
     *
     * @param requestLoops the caller's event loops for ordinary requests, or null to create some
     */
    public static ClientThreads unshared(@Nullable EventLoopGroup requestLoops) {
        return new ClientThreads(new Object(), requestLoops);
    }

    /** Creates a timer on the thread with this name. The caller must close it. */
    public Timer newTimer(String threadName) {
        synchronized (GROUPS) {
            return new Timer(group.timers.computeIfAbsent(threadName, Timer::new));
        }
    }

    public ChannelPool newRequestPool(ClientIdentity identity) {
        return new ChannelPool(identity, group.requests);
    }

    public ChannelPool newWatchPool(ClientIdentity identity) {
        return new ChannelPool(identity, group.watches);
    }

    public ChannelPool newCoordinationPool(ClientIdentity identity) {
        return new ChannelPool(identity, group.coordination);
    }

    public ChannelPool newProbePool(ClientIdentity identity) {
        return new ChannelPool(identity, group.probes);
    }

    /**
     * Returns the permits that limit the searches of every {@link RelaySelector} on these threads.
     */
    public Semaphore searchPermits() {
        return group.searchPermits;
    }

    /**
     * Limits retries while the event loops lag. Otherwise the retries of many clients delay each
     * other until none succeeds in time.
     */
    public boolean tryAcquireRetry() {
        return Stream.of(group.requests, group.watches, group.coordination)
                        .noneMatch(MonitoredLoops::isLagging)
                || group.retries.tryAcquire();
    }

    /** Like {@link #tryAcquireRetry}, for leases and locks. */
    public boolean tryAcquireCoordinationRetry() {
        return !group.coordination.isLagging() || group.coordinationRetries.tryAcquire();
    }

    /** Releases the reference. Close the pools first. Idempotent. */
    @Override
    public void close() {
        synchronized (GROUPS) {
            if (!closed && --group.references == 0) {
                GROUPS.remove(key);
                List.of(group.requests, group.watches, group.coordination, group.probes)
                        .forEach(MonitoredLoops::stop);
                group.timers.values().forEach(Timer::close);
            }
            closed = true;
        }
    }
}
