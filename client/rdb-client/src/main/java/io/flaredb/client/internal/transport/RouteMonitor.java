package io.flaredb.client.internal.transport;

import io.flaredb.net.HostAndPort;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Reports to the {@link RelaySelector} when a channel is slow to connect, cannot connect, or has
 * connected to the wrong server. It delays no call, and ends with its channel. Thread-safe.
 */
final class RouteMonitor {
    /** The interval doubles while the problem lasts. */
    private static final long FIRST_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(150);

    private final RelaySelector routes;
    private final HostAndPort address;
    private final ManagedChannel channel;
    private final boolean isDirect;
    private final AtomicInteger stateChanges = new AtomicInteger();

    RouteMonitor(
            RelaySelector routes, HostAndPort address, ManagedChannel channel, boolean isDirect) {
        this.routes = routes;
        this.address = address;
        this.channel = channel;
        this.isDirect = isDirect;
    }

    /** Handles the channel's present state and all later ones. */
    void observe() {
        ConnectivityState state = channel.getState(false);
        int change = stateChanges.incrementAndGet();
        switch (state) {
            case CONNECTING ->
                    awaitConnection(
                            change, Math.max(FIRST_INTERVAL_NANOS, routes.headStartNanos(address)));
            case READY -> {
                if (isDirect) {
                    checkServer(change, FIRST_INTERVAL_NANOS);
                } else {
                    routes.onConnected(address);
                }
            }
            case TRANSIENT_FAILURE -> routes.suspect(address);
            case IDLE -> {}
            case SHUTDOWN -> {
                return;
            }
        }
        channel.notifyWhenStateChanged(state, this::observe);
    }

    private void awaitConnection(int change, long intervalNanos) {
        unlessChanged(
                change,
                intervalNanos,
                () -> {
                    routes.suspect(address);
                    awaitConnection(change, 2 * intervalNanos);
                });
    }

    private void checkServer(int change, long intervalNanos) {
        RelaySelector.checkRoute(channel, address)
                .whenComplete((response, error) -> {
                    if (error == null) {
                        routes.addRelay(address, response);
                        if (routes.isExpected(response)) {
                            routes.onConnected(address);
                            return;
                        }
                    }
                    routes.suspect(address);
                    // Repeating a denied call would only fill the audit log.
                    if (!(error instanceof CallFailedException failed
                            && ErrorClassifier.isDenial(failed.status()))) {
                        unlessChanged(
                                change,
                                intervalNanos,
                                () -> checkServer(change, 2 * intervalNanos));
                    }
                });
    }

    private void unlessChanged(int change, long delayNanos, Runnable action) {
        routes.after(
                delayNanos,
                () -> {
                    if (stateChanges.get() == change) {
                        action.run();
                    }
                });
    }
}
