package io.flaredb.it.simulation.world;

import io.flaredb.net.flow.Futures;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Delivers messages between processes. It loses, delays, reorders and duplicates them. */
public final class SimulatedNetwork {
    private record Link(String from, String to) {}

    private final World world;
    private final Map<Link, Long> blockedUntilNanos = new HashMap<>();
    private double faultProbability;

    public SimulatedNetwork(World world) {
        this.world = world;
    }

    /** Sets the share of messages that are lost, and also the share that are duplicated. */
    public void setFaultProbability(double value) {
        faultProbability = value;
    }

    /** Blocks one direction between two hosts. */
    public void block(String from, String to, long nanos) {
        blockedUntilNanos.merge(new Link(from, to), world.nowNanos() + nanos, Math::max);
    }

    /** Decides whether one message arrives. */
    public boolean passes(SimulatedProcess from, SimulatedProcess to) {
        if (!from.isAlive()
                || !to.isAlive()
                || world.nowNanos()
                        < blockedUntilNanos.getOrDefault(new Link(from.host(), to.host()), 0L)) {
            return false;
        }
        boolean isLost = world.chance(faultProbability);
        if (isLost) {
            world.reached("message lost");
        }
        return !isLost;
    }

    /** Decides whether a copy of a message arrives later. */
    public void maybeDuplicate(SimulatedProcess to, Runnable message) {
        if (world.chance(faultProbability)) {
            world.reached("message duplicated");
            to.after(world.between(World.MILLISECOND, 20 * World.SECOND), message);
        }
    }

    public void send(SimulatedProcess from, SimulatedProcess to, Runnable message) {
        if (passes(from, to)) {
            to.execute(message);
            maybeDuplicate(to, message);
        }
    }

    /**
     * Runs a handler in another process. Without a response, the call fails with a {@link
     * TimeoutException}.
     */
    public <T extends @Nullable Object> CompletableFuture<T> call(
            SimulatedProcess from,
            SimulatedProcess to,
            long timeoutNanos,
            Supplier<CompletableFuture<T>> handler) {
        CompletableFuture<T> response = new CompletableFuture<>();
        BiConsumer<T, @Nullable Throwable> respond =
                (value, failure) ->
                        send(
                                to,
                                from,
                                failure == null
                                        ? () -> response.complete(value)
                                        : () ->
                                                response.completeExceptionally(
                                                        Futures.unwrap(failure)));
        send(from, to, () -> Futures.started(handler).whenComplete(respond));
        // The host of a dead process refuses the connection.
        from.after(
                to.isAlive() ? timeoutNanos : World.MILLISECOND,
                () -> {
                    if (!response.isDone()) {
                        response.completeExceptionally(new TimeoutException("no response"));
                    }
                });
        return response;
    }
}
