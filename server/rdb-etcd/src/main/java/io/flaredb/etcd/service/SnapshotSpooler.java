package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.etcd.snapshot.EtcdSnapshotWriter;
import io.flaredb.server.request.RequestContext;
import io.grpc.Status;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a key space into a local file in etcd's format. It reads at its own speed, so a slow
 * client does not keep a view open. Methods block, and throw {@link EtcdException}. Thread-safe.
 */
final class SnapshotSpooler {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotSpooler.class);

    private static final int MAX_ATTEMPTS = 12;
    private static final RequestContext PAGE_CONTEXT =
            KeySpaceClient.asNode(Duration.ofSeconds(30));

    private final ReplicaRoute leader;
    private final ReplicaRoute localReplica;
    private final LongConsumer checkSpace;

    /**
     * Creates the service.
     *
     * @param checkSpace throws if the disk cannot take that many more bytes
     */
    SnapshotSpooler(ReplicaRoute leader, ReplicaRoute localReplica, LongConsumer checkSpace) {
        this.leader = leader;
        this.localReplica = localReplica;
        this.checkSpace = checkSpace;
    }

    /** Throws unless the caller may read all keys. */
    void authorize(RequestContext caller) throws InterruptedException {
        var _ = await(send(localReplica, SnapshotStep.newBuilder().setAuthorize(true), caller));
    }

    /** Writes the database without its hash, and returns its revision. */
    long writeTo(FileChannel file) throws IOException, InterruptedException {
        for (int attempt = 1; ; attempt++) {
            try {
                return attempt(file.truncate(0));
            } catch (EtcdException e) {
                // Opening a view may time out during an election.
                boolean isTransient =
                        e.getStatus().getCode() == Status.Code.ABORTED
                                || EtcdError.TIMED_OUT.isCauseOf(e);
                if (!isTransient || attempt == MAX_ATTEMPTS) {
                    throw e;
                }
            }
        }
    }

    private long attempt(FileChannel file) throws IOException, InterruptedException {
        ReplicaRoute route = leader;
        KeySpaceResponse view;
        try {
            view = open(route);
        } catch (EtcdException e) {
            if (!EtcdError.NO_LEADER.isCauseOf(e)) {
                throw e;
            }
            route = localReplica; // as in etcd, a survivor of a lost quorum can save its data
            view = open(route);
            LOG.warn(
                    "an etcd snapshot found no leader; its revision {} may be outdated",
                    view.getRevision());
        }
        SnapshotPage page = view.getSnapshotPage();
        SnapshotStep.Builder close = page.getNext().toBuilder().setClose(true);
        try {
            EtcdSnapshotWriter writer = new EtcdSnapshotWriter(file);
            while (page.hasNext()) {
                page =
                        await(send(route, page.getNext().toBuilder(), PAGE_CONTEXT))
                                .getSnapshotPage();
                checkSpace.accept(page.getSerializedSize());
                writer.append(page);
            }
            // A pending deletion takes its revision only when it finds a key.
            return writer.finish(view.getRevision());
        } finally {
            send(route, close, KeySpaceClient.AS_NODE);
        }
    }

    /** Ignores interrupts, because a cancelled call must learn which view to close. */
    private static KeySpaceResponse open(ReplicaRoute route) {
        try {
            return send(route, SnapshotStep.newBuilder().setOpen(true), KeySpaceClient.AS_NODE)
                    .join();
        } catch (CompletionException e) {
            throw new EtcdException(Status.fromThrowable(e));
        }
    }

    private static CompletableFuture<KeySpaceResponse> send(
            ReplicaRoute route, SnapshotStep.Builder step, RequestContext context) {
        return route.send(KeySpaceRequest.newBuilder().setSnapshotStep(step).build(), context);
    }

    private static KeySpaceResponse await(CompletableFuture<KeySpaceResponse> response)
            throws InterruptedException {
        try {
            return response.get();
        } catch (ExecutionException e) {
            throw new EtcdException(Status.fromThrowable(e));
        }
    }
}
