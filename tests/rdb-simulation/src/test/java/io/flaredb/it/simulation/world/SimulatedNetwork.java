package io.flaredb.it.simulation.world;

import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Delivers messages between processes. It loses, delays, reorders and duplicates them. */
public final class SimulatedNetwork {
    private final World world;
    private final List<BiPredicate<String, String>> blocked = new ArrayList<>();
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
        world.after(nanos, block((a, b) -> a.equals(from) && b.equals(to)));
    }

    /** Blocks the selected pairs of a sending and a receiving host, until the result is run. */
    public Runnable block(BiPredicate<String, String> links) {
        blocked.add(links);
        return () -> blocked.remove(links);
    }

    private boolean isBlocked(SimulatedProcess from, SimulatedProcess to) {
        for (BiPredicate<String, String> links : blocked) {
            if (links.test(from.host(), to.host())) {
                return true;
            }
        }
        return false;
    }

    /** Decides whether one message arrives. */
    public boolean passes(SimulatedProcess from, SimulatedProcess to) {
        if (!from.isAlive() || !to.isAlive() || isBlocked(from, to)) {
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
        return call("call", from, to, timeoutNanos, handler);
    }

    /** Like the other overload. The request and the completion are steps with this name. */
    public <T extends @Nullable Object> CompletableFuture<T> call(
            String name,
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
        Runnable handle = () -> Futures.started(handler).whenComplete(respond);
        send(from, to, () -> to.runStep(new Step.Kind(name, Step.Type.REQUEST), handle));
        // The host of a dead process refuses the connection.
        from.after(
                to.isAlive() ? timeoutNanos : World.MILLISECOND,
                () -> {
                    if (!response.isDone()) {
                        response.completeExceptionally(new TimeoutException("no response"));
                    }
                });
        Cause cause = world.cause();
        Executor completion =
                task -> {
                    world.setCause(cause);
                    from.runStep(new Step.Kind(name, Step.Type.COMPLETION), task);
                };
        return response.whenCompleteAsync((_, _) -> {}, completion);
    }
}
