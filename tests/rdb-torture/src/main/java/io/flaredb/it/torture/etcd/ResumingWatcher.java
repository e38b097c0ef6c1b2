package io.flaredb.it.torture.etcd;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchProgressRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.rpc.bytes.ByteStrings;
import io.grpc.ManagedChannel;
import io.grpc.StatusException;
import io.grpc.stub.BlockingClientCall;
import java.util.List;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Follows a range, and resumes on a random node after an error or a long silence. Confined to one
 * thread.
 */
final class ResumingWatcher {
    private static final KeyRange ALL_KEYS = KeyRange.startingWith(Bytes.utf8("k"));
    private static final int POLL_MILLIS = 100;
    private static final int MAX_SILENT_POLLS = 100;

    private final List<ManagedChannel> nodes;
    private final EtcdAudit audit;
    private final SplittableRandom random;
    private final boolean suppliesChanges;
    private final LongSupplier compactRevision;

    private KeyRange keys = ALL_KEYS;
    private long nextRevision = 2; // 0 until the server has chosen the start
    private long highestAtOpen;
    private int silentPolls;
    private @Nullable BlockingClientCall<WatchRequest, WatchResponse> call;

    /**
     * @param suppliesChanges whether it gives the audit all changes. Otherwise it often starts over
     *     with another range and revision, and requests progress.
     * @param compactRevision the highest revision of any compaction that has been sent
     */
    ResumingWatcher(
            List<ManagedChannel> nodes,
            EtcdAudit audit,
            SplittableRandom random,
            boolean suppliesChanges,
            LongSupplier compactRevision) {
        this.nodes = nodes;
        this.audit = audit;
        this.random = random;
        this.suppliesChanges = suppliesChanges;
        this.compactRevision = compactRevision;
    }

    void step() throws InterruptedException {
        if (!suppliesChanges && random.nextInt(200) == 0) {
            startOver();
        }
        try {
            var current = call == null ? open() : call;
            if (current != null) {
                poll(current);
            }
        } catch (StatusException e) {
            close();
            EtcdClient.requireExplained(e.getStatus());
        }
    }

    private @Nullable BlockingClientCall<WatchRequest, WatchResponse> open()
            throws StatusException, InterruptedException {
        ManagedChannel node = EtcdClient.connectedNode(nodes, random);
        if (node == null) {
            return null;
        }
        highestAtOpen = audit.highestRevision();
        silentPolls = 0;
        call = WatchGrpc.newBlockingV2Stub(node).watch();
        var create =
                WatchCreateRequest.newBuilder()
                        .setKey(ByteStrings.toProto(keys.startInclusive()))
                        .setRangeEnd(ByteStrings.toProto(keys.endExclusive()))
                        .setStartRevision(nextRevision)
                        .setPrevKv(suppliesChanges)
                        .setProgressNotify(!suppliesChanges);
        return send(call, WatchRequest.newBuilder().setCreateRequest(create)) ? call : null;
    }

    private boolean send(BlockingClientCall<WatchRequest, ?> current, WatchRequest.Builder request)
            throws StatusException, InterruptedException {
        try {
            if (current.write(request.build(), 5, TimeUnit.SECONDS)) {
                return true;
            }
        } catch (TimeoutException _) {
            // The node is paused or cut off.
        }
        close();
        return false;
    }

    private void poll(BlockingClientCall<WatchRequest, WatchResponse> current)
            throws StatusException, InterruptedException {
        var progress =
                WatchRequest.newBuilder()
                        .setProgressRequest(WatchProgressRequest.getDefaultInstance());
        if (!suppliesChanges && random.nextInt(10) == 0 && !send(current, progress)) {
            return;
        }
        try {
            accept(
                    Objects.requireNonNull(
                            current.read(POLL_MILLIS, TimeUnit.MILLISECONDS),
                            "the watch ended without an error"));
            silentPolls = 0;
        } catch (TimeoutException _) {
            if (++silentPolls == MAX_SILENT_POLLS) {
                close();
            }
        }
    }

    private void accept(WatchResponse response) {
        long headerRevision = response.getHeader().getRevision();
        if (response.getCanceled()) {
            long compacted = response.getCompactRevision();
            if (suppliesChanges
                    || compacted <= nextRevision
                    || compacted > compactRevision.getAsLong()) {
                close();
                throw new IllegalStateException(
                        "a watch from revision " + nextRevision + " ended: " + response);
            }
            startOver();
        } else if (response.getCreated()) {
            if (nextRevision == 0) {
                audit.onRevision(highestAtOpen, headerRevision);
                nextRevision = headerRevision + 1;
            }
        } else if (suppliesChanges) {
            audit.onChanges(response.getEventsList(), System.nanoTime());
            nextRevision = audit.observedRevision() + 1;
        } else {
            // Without events, the response promises that everything up to its revision was sent.
            List<Event> events = response.getEventsList();
            long reached =
                    events.isEmpty() ? headerRevision : events.getLast().getKv().getModRevision();
            audit.onWatched(new EtcdAudit.WatchSpan(keys, nextRevision, reached, events));
            nextRevision = Math.max(nextRevision, reached + 1);
        }
    }

    private void startOver() {
        close();
        keys = EtcdClient.randomRange(random);
        nextRevision =
                random.nextBoolean()
                        ? 0
                        : Math.max(1, audit.highestRevision() - random.nextInt(500));
    }

    void close() {
        if (call != null) {
            call.cancel("done", null);
            call = null;
        }
    }
}
