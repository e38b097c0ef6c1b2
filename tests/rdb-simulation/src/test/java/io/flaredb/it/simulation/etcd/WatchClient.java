package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.etcd.proto.WatchCancelRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchProgressRequest;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.it.simulation.world.World;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** A watch stream with several watchers. When it ends, the client resumes them on any store. */
final class WatchClient {
    private static final long ALL_WATCHERS = -1;

    /** The IDs that the server assigns stay below this. */
    private static final long FIRST_OWN_ID = 1_000_000;

    private record Creation(CheckedWatcher watcher, long id) {}

    private final World world;
    private final EtcdModel model;
    private final EtcdEndpoints endpoints;
    private final EtcdRequestGenerator generator;
    private final int maxWatchers;
    private final double disconnectShare;
    private final double stallShare;
    private final List<CheckedWatcher> watchers = new ArrayList<>();
    private @Nullable Connection connection;

    WatchClient(
            World world, EtcdModel model, EtcdEndpoints endpoints, EtcdRequestGenerator generator) {
        this.world = world;
        this.model = model;
        this.endpoints = endpoints;
        this.generator = generator;
        this.maxWatchers = (int) world.between(1, 10);
        this.disconnectShare = world.between(1, 30) / 100.0;
        this.stallShare = world.between(1, 50) / 100.0;
    }

    /** Starts to connect. The client reconnects until the run ends. */
    void connect() {
        endpoints.choose().thenAccept(port -> connection = new Connection(port));
    }

    /** Makes a random request, stops reading, or closes the stream. */
    void act() {
        if (connection != null) {
            connection.act();
        }
    }

    void add(WatchCreateRequest request) {
        watchers.add(new CheckedWatcher(world, model, request));
        if (connection != null) {
            connection.create(watchers.getLast());
        }
    }

    /** Describes the responses that are still due. */
    List<String> pending() {
        return connection == null
                ? List.of("an etcd watch stream is not connected")
                : connection.pending();
    }

    private final class Connection {
        private final SimulatedCall<WatchRequest, WatchResponse> call;
        private final EtcdPort port;
        private final String name;
        private final Queue<Creation> creating = new ArrayDeque<>();
        private final Map<Long, CheckedWatcher> byId = new TreeMap<>();
        private final Set<Long> cancelling = new TreeSet<>();

        /** When the unanswered progress requests were sent. */
        private final Deque<EtcdModel.Mark> progressRequests = new ArrayDeque<>();

        /**
         * Whether a progress request needs a response. It has none without watchers, or with a
         * future one.
         */
        private boolean isProgressDue;

        /** The watcher whose next fragment must follow. */
        private @Nullable Long fragmented;

        Connection(EtcdPort port) {
            this.port = port;
            name = "watch stream " + world.nextSequence() + " to " + port.process.host();
            call =
                    endpoints.call(
                            port,
                            ModelCaller.ROOT,
                            WatchGrpc.getWatchMethod(),
                            0,
                            this::onResponse);
            watchers.forEach(this::create);
            endpoints.whenClosed(call, this::onClosed);
        }

        private void onClosed(Status status) {
            endpoints.process.trace(name + " ends: " + Reply.of(status));
            if (status.getCode() != Status.Code.UNAVAILABLE) {
                world.fail(name + " ends with " + status);
            }
            connection = null;
            endpoints.process.after(
                    world.between(MILLISECOND, 3 * SECOND), WatchClient.this::connect);
        }

        void act() {
            if (world.chance(disconnectShare)) {
                call.cancel();
            } else if (world.chance(stallShare)) {
                call.stall(world.between(10 * MILLISECOND, 8 * SECOND));
            } else if (world.chance(0.4)) {
                progressRequests.add(model.mark());
                isProgressDue =
                        !byId.isEmpty()
                                && cancelling.isEmpty()
                                && watchers.stream().noneMatch(CheckedWatcher::startsInTheFuture);
                send(
                        WatchRequest.newBuilder()
                                .setProgressRequest(WatchProgressRequest.getDefaultInstance()));
            } else if (watchers.size() < maxWatchers) {
                add(generator.watch().build());
            } else if (!byId.isEmpty()) {
                cancel(world.pick(List.copyOf(byId.keySet())));
            }
        }

        private void create(CheckedWatcher watcher) {
            long id = world.chance(0.5) ? 0 : FIRST_OWN_ID + world.nextSequence();
            isProgressDue &= !watcher.startsInTheFuture();
            creating.add(new Creation(watcher, id));
            send(WatchRequest.newBuilder().setCreateRequest(watcher.resume().setWatchId(id)));
        }

        private void cancel(long id) {
            if (cancelling.add(id)) {
                isProgressDue = false;
                send(
                        WatchRequest.newBuilder()
                                .setCancelRequest(WatchCancelRequest.newBuilder().setWatchId(id)));
            }
        }

        private void send(WatchRequest.Builder request) {
            endpoints.process.trace(name + " sends " + Reply.describe(request.build()));
            call.send(request.build());
        }

        private void onResponse(WatchResponse response) {
            long id = response.getWatchId();
            long revision = response.getHeader().getRevision();
            endpoints.process.trace(
                    "%s receives %s with the events of %s"
                            .formatted(
                                    name,
                                    Reply.of(response.toBuilder().clearEvents().build()),
                                    response.getEventsList().stream()
                                            .map(each -> each.getKv().getModRevision())
                                            .distinct()
                                            .toList()));
            require(
                    fragmented == null || fragmented == id,
                    "interrupts the fragments of " + fragmented);
            fragmented = response.getFragment() ? id : null;
            CheckedWatcher watcher = byId.get(id);
            if (response.getCreated()) {
                Creation creation = creating.remove();
                require(
                        !response.getCanceled()
                                && watcher == null
                                && (creation.id() == 0 || creation.id() == id),
                        "rejects or misnames " + creation);
                byId.put(id, creation.watcher());
                creation.watcher().onCreated(revision, port);
            } else if (id == ALL_WATCHERS) {
                // Several requests may share a response, so it covers at least the oldest one.
                EtcdModel.Mark requestedAt = progressRequests.poll();
                require(
                        requestedAt != null
                                && (revision >= requestedAt.state().revision()
                                        || port.hadOutageSince(requestedAt.nanos())),
                        "reports stale or unrequested progress");
                isProgressDue = false;
                byId.values().forEach(each -> each.onProgress(revision));
            } else if (response.getCanceled()) {
                onCancelled(id, response.getCompactRevision());
            } else if (watcher == null) {
                require(false, "has no watcher " + id);
            } else if (response.getEventsCount() == 0) {
                watcher.onProgress(revision);
            } else {
                watcher.onEvents(response);
            }
        }

        /**
         * The server still confirms the cancellation of a watcher that it has reported as
         * compacted.
         */
        private void onCancelled(long id, long compactRevision) {
            CheckedWatcher watcher = byId.remove(id);
            watchers.remove(watcher);
            isProgressDue = false;
            if (watcher != null && compactRevision != 0) {
                watcher.onCompacted(compactRevision);
            } else {
                require(cancelling.remove(id), "cancels the watcher " + id + " without a request");
            }
        }

        private void require(boolean condition, String violation) {
            if (!condition) {
                world.fail(name + " " + violation);
            }
        }

        List<String> pending() {
            List<String> pending = new ArrayList<>();
            // Without a quorum, a watcher may be ahead of the node, like a future one.
            boolean lacksProgress =
                    isProgressDue && !port.hadOutageSince(progressRequests.getLast().nanos());
            if (!creating.isEmpty() || !cancelling.isEmpty() || lacksProgress) {
                pending.add(name + " has an unanswered request");
            }
            byId.values().stream()
                    .filter(each -> !each.hasReceivedAll())
                    .forEach(each -> pending.add(each + " lacks events"));
            return pending;
        }
    }
}
