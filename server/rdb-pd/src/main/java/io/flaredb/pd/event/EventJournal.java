package io.flaredb.pd.event;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.rpc.time.TimeSource;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/**
 * The newest events during one term of the placement driver, starting with those that earlier terms
 * have committed. Every user can read them, so messages must not contain keys or user names.
 * Thread-safe; does no I/O.
 */
public final class EventJournal {
    private static final int MAX_EVENTS = 200;

    private final TimeSource clock;

    // Guarded by this.
    private final Deque<EventRecord> events;
    private final EventCoalescer elections = new EventCoalescer("region elections", this::info);
    private final EventCoalescer started =
            new EventCoalescer("replica changes started", this::info);
    private final EventCoalescer finished =
            new EventCoalescer("replica changes finished", this::info);
    private final EventCoalescer abandoned =
            new EventCoalescer("replica changes failed", this::warn);
    private final EventCoalescer splits = new EventCoalescer("region splits", this::info);
    private final EventCoalescer merges = new EventCoalescer("region merges", this::info);
    private ClusterState observed;

    public EventJournal(List<EventRecord> committed, ClusterState initial, TimeSource clock) {
        this.events = new ArrayDeque<>(committed);
        this.observed = initial;
        this.clock = clock;
    }

    /** Returns the events, oldest first. */
    public synchronized List<EventRecord> list() {
        return List.copyOf(events);
    }

    public void info(String message) {
        add(false, message);
    }

    public void warn(String message) {
        add(true, message);
    }

    private synchronized void add(boolean warning, String message) {
        events.add(
                EventRecord.newBuilder()
                        .setTimeMs(clock.currentTimeMillis())
                        .setWarning(warning)
                        .setMessage(message)
                        .build());
        if (events.size() > MAX_EVENTS) {
            events.removeFirst();
        }
    }

    public synchronized void pdLeaderElected(long memberId) {
        PdMember member = observed.members().find(memberId);
        info(
                describe(member == null ? PdMember.newBuilder().setId(memberId).build() : member)
                        + " was elected PD leader");
    }

    public synchronized void regionSplit(long parentId, long childId) {
        splits.add(
                "region %s was split off region %s"
                        .formatted(Long.toUnsignedString(childId), Long.toUnsignedString(parentId)),
                clock.nanoTime());
    }

    public synchronized void regionMerged(long sourceId, long targetId) {
        merges.add(
                "region %s was merged into region %s"
                        .formatted(
                                Long.toUnsignedString(sourceId), Long.toUnsignedString(targetId)),
                clock.nanoTime());
    }

    public void stepStarted(ScheduledStep step) {
        addStep(started, step, "started", "");
    }

    public void stepFinished(ScheduledStep step) {
        addStep(finished, step, "finished", "");
    }

    public void stepAbandoned(ScheduledStep step, String reason) {
        addStep(abandoned, step, "gave up", " because " + reason);
    }

    private synchronized void addStep(
            EventCoalescer topic, ScheduledStep step, String verb, String suffix) {
        String source = "store " + Long.toUnsignedString(step.getSourceStoreId());
        String target = "store " + Long.toUnsignedString(step.getTargetStoreId());
        String action =
                switch (step.getKind()) {
                    case STEP_KIND_ADD_REPLICA -> "adding a replica on " + target;
                    case STEP_KIND_MOVE_REPLICA ->
                            "moving a replica from " + source + " to " + target;
                    case STEP_KIND_REMOVE_REPLICA -> "removing the replica on " + source;
                    // A leadership transfer appears as an election, and a merge has its own event.
                    case STEP_KIND_TRANSFER_LEADER,
                            STEP_KIND_MERGE,
                            STEP_KIND_UNSPECIFIED,
                            UNRECOGNIZED ->
                            null;
                };
        if (action != null) {
            topic.add(
                    "region %s %s %s (%s)%s"
                            .formatted(
                                    Long.toUnsignedString(step.getRegionId()),
                                    verb,
                                    action,
                                    step.getScheduler(),
                                    suffix),
                    clock.nanoTime());
        }
    }

    /**
     * Adds the member changes and region elections since the previous call, and the summaries that
     * are due.
     */
    public synchronized void observe(ClusterState state) {
        addMissing(state.members(), observed.members(), " has been added");
        addMissing(observed.members(), state.members(), " has been removed");
        if (state.regions() != observed.regions()) { // every change creates a new table
            state.regions().forEach(this::observeLeader);
        }
        observed = state;
        for (EventCoalescer topic :
                List.of(elections, started, finished, abandoned, splits, merges)) {
            topic.tick(clock.nanoTime());
        }
    }

    private void addMissing(MemberList members, MemberList missingFrom, String change) {
        for (PdMember member : members.members()) {
            if (missingFrom.find(member.getId()) == null) {
                info(describe(member) + change);
            }
        }
    }

    private void observeLeader(RegionRoute route) {
        RegionRoute before = observed.findRoute(route.getRegion());
        if (route.hasLeader() && route.getTerm() != (before == null ? 0 : before.getTerm())) {
            elections.add(
                    "region %s elected a leader on store %s"
                            .formatted(
                                    Long.toUnsignedString(route.getRegion().getId()),
                                    Long.toUnsignedString(route.getLeader().getStoreId())),
                    clock.nanoTime());
        }
    }

    private static String describe(PdMember member) {
        String name = "PD member " + Long.toUnsignedString(member.getId());
        return member.getAddress().isEmpty() ? name : name + " at " + member.getAddress();
    }
}
