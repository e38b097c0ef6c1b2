package io.flaredb.it.fleet;

import io.flaredb.bytes.Bytes;
import java.util.concurrent.CompletableFuture;

/** The observations of one client that holds a lease and watches {@link #KEY}. Thread-safe. */
final class FleetMember {
    static final Bytes KEY = Bytes.utf8("config");

    final CompletableFuture<Void> leased = new CompletableFuture<>();
    final CompletableFuture<Void> watching = new CompletableFuture<>();
    final CompletableFuture<Void> notified = new CompletableFuture<>();

    /** Completes with the reason if the client loses its lease or its watch. */
    final CompletableFuture<String> failure = new CompletableFuture<>();
}
