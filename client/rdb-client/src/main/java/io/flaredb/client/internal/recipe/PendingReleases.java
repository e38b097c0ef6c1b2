package io.flaredb.client.internal.recipe;

import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The releases of locks and registrations that are in flight. A release can outlast the call that
 * started it, so closing the client waits for these. Thread-safe.
 */
final class PendingReleases {
    private final Set<CompletableFuture<Void>> releases = ConcurrentHashMap.newKeySet();

    @SuppressWarnings("UndefinedEquals") // futures are compared by identity
    void add(CompletableFuture<Void> release) {
        releases.add(release);
        release.whenComplete((done, error) -> releases.remove(release));
    }

    /** Returns a future that completes when the releases that are now in flight have ended. */
    CompletableFuture<Void> allEnded() {
        return CompletableFuture.allOf(releases.toArray(CompletableFuture<?>[]::new));
    }
}
