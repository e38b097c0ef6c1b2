package io.flaredb.it.simulation.etcd;

import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;

/** One watch of a client, across reconnections. It must receive exactly the events of the model. */
final class CheckedWatcher {
    private final World world;
    private final EtcdModel model;
    private final WatchCreateRequest request;
    private final List<Event> fragments = new ArrayList<>();

    /**
     * The first revision that has not been received; 0 until a watch without a start revision has
     * been created.
     */
    private long nextRevision;

    private EtcdModel.Mark requested;

    /** Whether the watch was created without a quorum. */
    private boolean mayBeStale;

    CheckedWatcher(World world, EtcdModel model, WatchCreateRequest request) {
        this.world = world;
        this.model = model;
        this.request = request;
        this.nextRevision = request.getStartRevision();
        this.requested = model.mark();
    }

    /** Returns the request that starts or resumes the watch. */
    WatchCreateRequest.Builder resume() {
        fragments.clear();
        requested = model.mark();
        return request.toBuilder().setStartRevision(nextRevision);
    }

    void onCreated(long revision, EtcdPort port) {
        mayBeStale = port.hadOutageSince(requested.nanos());
        require(
                (mayBeStale || revision >= requested.state().revision())
                        && revision <= model.state().revision(),
                "is created at the revision " + revision);
        if (nextRevision == 0) {
            nextRevision = revision + 1;
        }
    }

    void onCompacted(long compactRevision) {
        world.reached("etcd watcher is compacted");
        require(
                nextRevision < compactRevision
                        && (mayBeStale ? model.allStates() : model.statesSince(requested))
                                .stream()
                                        .anyMatch(
                                                each -> each.compactRevision() == compactRevision),
                "is cancelled with the compact revision " + compactRevision);
    }

    /** The header of a response with events also promises that no earlier event remains. */
    void onEvents(WatchResponse response) {
        require(
                mayBeStale || nextRevision >= requested.state().compactRevision(),
                "receives events although its start was compacted");
        fragments.addAll(response.getEventsList());
        if (response.getFragment()) {
            world.reached("etcd watch fragment");
            return;
        }
        long revision = response.getHeader().getRevision();
        require(revision <= model.state().revision(), "receives the future revision " + revision);
        List<Event> expected = eventsThrough(revision);
        for (int i = 0; i < Math.max(expected.size(), fragments.size()); i++) {
            Event wanted = i < expected.size() ? expected.get(i) : Event.getDefaultInstance();
            Event actual = i < fragments.size() ? fragments.get(i) : Event.getDefaultInstance();
            boolean mayLackPrevious =
                    wanted.getKv().getModRevision() <= model.state().compactRevision();
            if (!actual.equals(wanted)
                    && !(mayLackPrevious
                            && actual.equals(wanted.toBuilder().clearPrevKv().build()))) {
                fail(
                        "receives {%s} instead of {%s}"
                                .formatted(Reply.describe(actual), Reply.describe(wanted)));
            }
        }
        world.reached("etcd watch events");
        fragments.clear();
        nextRevision = Math.max(nextRevision, revision + 1);
    }

    /** A progress notification promises that all events up to its revision have been delivered. */
    void onProgress(long revision) {
        world.reached("etcd watch progress");
        require(
                revision <= model.state().revision()
                        && fragments.isEmpty()
                        && eventsThrough(revision).isEmpty(),
                "receives progress at the revision " + revision + " before its events");
        require(revision >= nextRevision - 1, "receives progress at the old revision " + revision);
        nextRevision = Math.max(nextRevision, revision + 1);
    }

    boolean startsInTheFuture() {
        return nextRevision > model.state().revision() + 1;
    }

    boolean hasReceivedAll() {
        return nextRevision != 0 && eventsThrough(model.state().revision()).isEmpty();
    }

    private List<Event> eventsThrough(long lastRevision) {
        List<Event> events = new ArrayList<>();
        for (long revision = nextRevision;
                revision <= Math.min(lastRevision, model.state().revision());
                revision++) {
            model.revision(revision).events().stream()
                    .filter(this::matches)
                    .map(each ->
                            request.getPrevKv() ? each : each.toBuilder().clearPrevKv().build())
                    .forEach(events::add);
        }
        return events;
    }

    private boolean matches(Event event) {
        var filter =
                event.getType() == Event.EventType.PUT
                        ? WatchCreateRequest.FilterType.NOPUT
                        : WatchCreateRequest.FilterType.NODELETE;
        return !request.getFiltersList().contains(filter)
                && ModelRevision.selects(
                        request.getKey(), request.getRangeEnd(), event.getKv().getKey());
    }

    private void require(boolean condition, String violation) {
        if (!condition) {
            fail(violation);
        }
    }

    private void fail(String violation) {
        world.fail(this + " " + violation);
    }

    @Override
    public String toString() {
        return "the etcd watcher {%s} before revision %d"
                .formatted(Reply.describe(request), nextRevision);
    }
}
