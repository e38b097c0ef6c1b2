package io.flaredb.client;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.backup.Backups;
import io.flaredb.client.internal.factory.DefaultFlareDb;
import io.flaredb.client.internal.factory.EmbeddedLoader;
import io.flaredb.client.lease.Leases;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Committed;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.tso.Tso;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.client.watch.Watches;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A handle to a FlareDB cluster, or to a store that is embedded in this process. Both have the same
 * API and guarantees.
 *
 * <pre>{@code
 * try (FlareDb db = FlareDb.connect("127.0.0.1:2379")) {
 *     TypedKv<Long> visits = db.typed("visits/", Codec.LONG);
 *     visits.update("home", old -> old.orElse(0L) + 1);
 * }
 * }</pre>
 *
 * <p>Instances are thread-safe. Share one instance across the application, because each has its own
 * connections.
 */
public interface FlareDb extends AutoCloseable {
    /** Calls {@link #connect(String, FlareDbOptions)} with the default options. */
    static FlareDb connect(String endpoints) {
        return connect(endpoints, FlareDbOptions.defaults());
    }

    /**
     * Creates a client of a cluster. Connections are opened on first use, so this method does not
     * block, and an unreachable cluster is reported by the first operation.
     *
     * @param endpoints the "host:port" addresses of up to 64 nodes or placement drivers, separated
     *     by commas. One reachable endpoint is enough: the client learns the members of the
     *     placement driver from it, and follows their leader.
     * @throws InvalidRequestException if an address is malformed, if the token cannot be read, or
     *     if there is a token but no TLS
     */
    static FlareDb connect(String endpoints, FlareDbOptions options) {
        Objects.requireNonNull(options, "options");
        return DefaultFlareDb.connect(endpoints, options);
    }

    /** Calls {@link #openEmbedded(Path, FlareDbOptions)} with the default options. */
    static FlareDb openEmbedded(Path dataDir) {
        return openEmbedded(dataDir, FlareDbOptions.defaults());
    }

    /**
     * Calls {@link #openEmbedded(Path, FlareDbOptions, EmbeddedOptions)} with the default settings
     * of the store.
     */
    static FlareDb openEmbedded(Path dataDir, FlareDbOptions options) {
        return openEmbedded(dataDir, options, EmbeddedOptions.defaults());
    }

    /**
     * Opens a store in this process, without any network access. Requires {@code rdb-embedded} on
     * the class path.
     *
     * @param dataDir the data directory, which is created if necessary. It has the same layout as
     *     that of {@code flaredb dev}.
     * @throws RequestRejectedException if {@code rdb-embedded} is missing, or the directory is in
     *     use or is not a FlareDB data directory
     * @throws UnavailableException if the store does not start within five minutes or the thread is
     *     interrupted. The interrupt flag remains set, and the directory can be opened again.
     * @throws CorruptionException if the data directory is corrupt
     */
    static FlareDb openEmbedded(Path dataDir, FlareDbOptions options, EmbeddedOptions store) {
        Objects.requireNonNull(store, "store");
        Objects.requireNonNull(options, "options"); // before the data directory is locked
        return EmbeddedLoader.open(dataDir, options, store);
    }

    /**
     * Returns a view of this client whose calls have another time limit. It shares everything else
     * with the client, and is cheap enough for a single call: {@code
     * db.withTimeout(Duration.ofMillis(200)).cas().get(key)}. Closing a view has no effect.
     *
     * <p>The requests that acquire and renew locks, elections and leases keep the client's timeout.
     *
     * @param timeout as in {@link FlareDbOptions#withTimeout}
     * @throws InvalidRequestException if the timeout is not between 1 ms and 1 day
     */
    FlareDb withTimeout(Duration timeout);

    /** Returns the raw key space, in which the last write wins. */
    RawKv raw();

    /** Returns the compare-and-swap key space, in which every key has a version. */
    CasKv cas();

    /**
     * Returns a view of the CAS keys that start with a prefix, with string keys and typed values.
     * Sends no request.
     *
     * @param prefix is prepended to every key unchanged, so end it with a separator such as "/". An
     *     empty prefix selects all CAS keys.
     * @throws InvalidRequestException if the prefix contains an unpaired surrogate
     */
    default <V> TypedKv<V> typed(String prefix, Codec<V> codec) {
        return TypedKv.of(this, prefix, codec);
    }

    /**
     * Runs a transaction over the CAS keys of any regions, on the calling thread. It is strictly
     * serializable with other transactions and with plain CAS operations.
     *
     * <pre>{@code
     * Bytes moved = db.transaction(tx -> {
     *     Bytes value = tx.get(from).orElseThrow().value();
     *     tx.put(to, value);
     *     tx.delete(from);
     *     return value;
     * }).value();
     * }</pre>
     *
     * <p>Concurrency control is optimistic (Kung and Robinson, 1981). If anything that the body has
     * read changes before the commit, the body runs again after a backoff, so it must have no other
     * side effects. The client's timeout covers all runs.
     *
     * <p>The body writes only through {@code tx}. Another transaction of this client, or a write
     * through its {@link #cas}, {@link #raw} or typed views, fails with {@link
     * InvalidRequestException}, and so does this transaction. So does a put or delete of a key that
     * the body has read only with a plain {@code get} or {@code batchGet}, and a body that returns
     * a future.
     *
     * <p>A run that will not commit can see inconsistent data. If that makes it read the same keys
     * again and again, a read fails and the body runs again. An exception from the body is thrown
     * only if its reads were consistent. Nothing is written in that case. An {@link
     * OutcomeUnknownException} of the body becomes the cause of a {@link RequestRejectedException},
     * because it describes another write.
     *
     * @return the body's result and the commit timestamp. The writes are durable, and happened
     *     exactly once.
     * @throws InvalidRequestException if the transaction exceeds a limit of {@link Transaction}
     * @throws UnavailableException if conflicts or an outage lasted until the timeout; nothing was
     *     written
     * @throws OutcomeUnknownException if the commit had no response. It resolves to {@link
     *     WriteOutcome.Commit} or {@link WriteOutcome.NotApplied}.
     */
    <T extends @Nullable Object> Committed<T> transaction(Function<Transaction, T> body);

    /**
     * Like {@link #transaction}, for a body that returns nothing. As an overload, it would make
     * most lambdas ambiguous.
     *
     * @return the commit timestamp
     */
    default long runTransaction(Consumer<Transaction> body) {
        return transaction(
                        tx -> {
                            body.accept(tx);
                            return true;
                        })
                .timestamp();
    }

    /**
     * Like {@link #transaction}, but does not block. The body starts on the client's executor, and
     * the commit follows when its stage completes.
     *
     * <p>Cancelling the returned future prevents the commit. Once the commit has been sent, {@code
     * cancel} returns false, and the future reports the outcome.
     */
    <T extends @Nullable Object> CompletableFuture<Committed<T>> transactionAsync(
            Function<AsyncTransaction, ? extends CompletionStage<T>> body);

    /** Returns the interface for watching the changes of CAS keys. */
    Watches watches();

    /** Returns the interface for leases, which delete their CAS keys when they end. */
    Leases leases();

    /** Opens a snapshot that lasts 5 minutes. See {@link #snapshot(Duration)}. */
    default Snapshot snapshot() {
        return snapshot(Snapshot.DEFAULT_LIFETIME);
    }

    /**
     * Opens a consistent read-only view of all keys. This briefly pauses writes in every region, so
     * the cluster limits the rate, and concurrent callers share a pause.
     *
     * @param lifetime the time after which the snapshot expires unless it is renewed; between 1
     *     second and 1 hour
     * @throws UnavailableException if any region or the placement driver is unavailable
     * @throws RequestRejectedException if 256 snapshots are open. Users who are not administrators
     *     may have 16 each and 128 together
     */
    default Snapshot snapshot(Duration lifetime) {
        return snapshot(KeyRange.ALL, lifetime);
    }

    /**
     * Opens a snapshot of a range that lasts 5 minutes. See {@link #snapshot(KeyRange, Duration)}.
     */
    default Snapshot snapshot(KeyRange range) {
        return snapshot(range, Snapshot.DEFAULT_LIFETIME);
    }

    /**
     * Like {@link #snapshot(Duration)}, but pauses and needs only the regions that overlap a range.
     * A read beyond the range throws {@link InvalidRequestException}.
     *
     * @throws InvalidRequestException if the range is empty
     */
    Snapshot snapshot(KeyRange range, Duration lifetime);

    /** The asynchronous form of {@link #snapshot()}. */
    default CompletableFuture<Snapshot> snapshotAsync() {
        return snapshotAsync(Snapshot.DEFAULT_LIFETIME);
    }

    /** The asynchronous form of {@link #snapshot(Duration)}. */
    default CompletableFuture<Snapshot> snapshotAsync(Duration lifetime) {
        return snapshotAsync(KeyRange.ALL, lifetime);
    }

    /** The asynchronous form of {@link #snapshot(KeyRange)}. */
    default CompletableFuture<Snapshot> snapshotAsync(KeyRange range) {
        return snapshotAsync(range, Snapshot.DEFAULT_LIFETIME);
    }

    /** The asynchronous form of {@link #snapshot(KeyRange, Duration)}. */
    CompletableFuture<Snapshot> snapshotAsync(KeyRange range, Duration lifetime);

    /** Returns the interface for locks, leader elections and prefix caches. */
    Recipes recipes();

    /** Returns the timestamp oracle. */
    Tso tso();

    /** Returns the interface for cluster metadata and administration. */
    Cluster cluster();

    /** Returns the interface for creating and restoring backups. */
    Backups backups();

    /** Returns the interface for users, roles and tokens. */
    Auth auth();

    /**
     * Closes all connections, or closes the embedded store after its accepted writes have
     * completed. Idempotent.
     *
     * <p>Closing does not revoke leases, and does not release held locks or leaderships. They are
     * reported as lost, are no longer renewed, and expire after their TTL. Close them first to
     * release them and delete their keys immediately. Closing waits up to a second for the releases
     * of locks and registrations that are still in flight.
     *
     * <p>Wait for asynchronous writes before closing. In-flight requests to a cluster fail: writes
     * that may have been sent with {@link OutcomeUnknownException}, and all other requests with
     * {@link UnavailableException}. Open watches end with an error.
     */
    @Override
    void close();
}
