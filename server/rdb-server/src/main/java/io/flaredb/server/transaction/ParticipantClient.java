package io.flaredb.server.transaction;

import static io.flaredb.rpc.bytes.ByteStrings.toProto;

import com.google.common.cache.CacheBuilder;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.TxnFinishRequest;
import io.flaredb.proto.kv.TxnPrepareRequest;
import io.flaredb.proto.kv.TxnStatusRequest;
import io.flaredb.proto.kv.TxnStatusResponse;
import io.flaredb.rpc.UuidBytes;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Sends the messages of the two-phase commit to other regions and to the timestamp oracle. Each
 * message is retried for two seconds, or longer if it is large. Thread-safe.
 */
final class ParticipantClient {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final int SLOW_BYTES_PER_MILLISECOND = 256;
    private static final int MAX_SUSPECTS = 1_024;
    private static final UUID NO_TRANSACTION = new UUID(0, 0);

    private final Supplier<ClusterClient> cluster;

    /** The regions whose last prepare has failed. Splits and merges leave ranges behind. */
    private final Set<KeyRange> suspects =
            Collections.newSetFromMap(
                    CacheBuilder.newBuilder()
                            .maximumSize(MAX_SUSPECTS)
                            .<KeyRange, Boolean>build()
                            .asMap());

    private volatile boolean isOracleSuspect;

    ParticipantClient(Supplier<ClusterClient> cluster) {
        this.cluster = cluster;
    }

    /**
     * Returns the range of a key's region. If that region has failed, checks it first, so that
     * retries during an outage do not keep the keys of healthy regions locked.
     */
    CompletableFuture<KeyRange> locateAvailable(Bytes key) {
        return cluster.get()
                .locate(key, Deadline.after(TIMEOUT))
                .thenCompose(region ->
                        !suspects.contains(region)
                                ? CompletableFuture.completedFuture(region)
                                : status(key, NO_TRANSACTION)
                                        .thenApply(_ -> {
                                            suspects.remove(region);
                                            return region;
                                        }));
    }

    /** Checks the oracle if it has failed, for the same reason. */
    CompletableFuture<?> checkOracle() {
        return isOracleSuspect ? timestamp() : CompletableFuture.completedFuture(null);
    }

    CompletableFuture<Long> timestamp() {
        return Futures.whenEnded(
                        cluster.get().timestamps(1, Deadline.after(TIMEOUT)),
                        failure -> isOracleSuspect = failure != null)
                .thenApply(TimestampRange::first);
    }

    /**
     * The request is deduplicated or sent only once, so a delayed copy cannot lock a finished
     * transaction again.
     */
    CompletableFuture<Vote> prepare(
            KeyRange region,
            Command.Prepare part,
            CommitPriority priority,
            String user,
            boolean parallel) {
        Bytes command = Bytes.wrap(RaftCommandCodec.encode(new RaftCommand.Write(part)));
        var request =
                TxnPrepareRequest.newBuilder()
                        .setKey(toProto(region.startInclusive()))
                        .setCommand(toProto(command))
                        .setPriority(priority.toField())
                        .setUser(user)
                        .setParallel(parallel);
        Duration timeout =
                TIMEOUT.plusMillis(command.size() / SLOW_BYTES_PER_MILLISECOND)
                        .plus(part.ranges().isEmpty() ? Duration.ZERO : Preparer.MAX_SCAN_TIME);
        if (parallel) {
            var local =
                    cluster.get()
                            .sendOnceIfLed(
                                    KvMethod.TXN_PREPARE,
                                    request.build(),
                                    region,
                                    Deadline.after(timeout));
            if (local.isPresent()) {
                return local.get()
                        .exceptionally(_ -> {
                            throw RegionErrors.serverIsBusy(
                                    RejectionReason.COMMIT_INTERRUPTED); // the attempt in key order
                            // classifies it
                        })
                        .thenApply(Vote::of);
            }
        }
        return cluster.get()
                .sendToRange(KvMethod.TXN_PREPARE, request.build(), region, Deadline.after(timeout))
                .whenComplete((_, failure) -> {
                    if (failure != null
                            && !(Futures.unwrap(failure) instanceof CrossRegionException)) {
                        suspects.add(region);
                    }
                })
                .thenApply(Vote::of);
    }

    /** Finishes a transaction in the regions of these keys. */
    CompletableFuture<Void> finish(List<Bytes> keys, UUID id, boolean commit) {
        var request = TxnFinishRequest.newBuilder().setTransactionId(encode(id)).setCommit(commit);
        return Futures.forEach(
                keys,
                key ->
                        cluster.get()
                                .sendByKey(
                                        KvMethod.TXN_FINISH,
                                        request.setKey(toProto(key)).build(),
                                        Deadline.after(TIMEOUT)));
    }

    CompletableFuture<TxnStatusResponse> status(Bytes anchor, UUID id) {
        var request =
                TxnStatusRequest.newBuilder().setKey(toProto(anchor)).setTransactionId(encode(id));
        return cluster.get()
                .sendByKey(KvMethod.TXN_STATUS, request.build(), Deadline.after(TIMEOUT));
    }

    private static ByteString encode(UUID id) {
        return ByteString.copyFrom(UuidBytes.encode(id));
    }
}
