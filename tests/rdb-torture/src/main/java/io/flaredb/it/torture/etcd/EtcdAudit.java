package io.flaredb.it.torture.etcd;

import com.google.errorprone.annotations.FormatMethod;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Checks a history of etcd requests. Each response names the revision at which it took effect, so
 * no search is needed: the history is linearizable if the revisions follow real time, and if every
 * response matches a sequential execution in revision order.
 *
 * <p>One watcher of all keys supplies the changes. Every write puts a unique value, which
 * identifies its revision; a revision without a put is the end of a lease. Thread-safe.
 */
final class EtcdAudit {
    /**
     * A write, from before it is sent. It puts a key if a guard key has a modification revision.
     */
    static final class Write {
        final PutRequest put;
        final @Nullable Compare guard;
        final @Nullable ByteString deletedKey;
        private long minRevision;
        private long acknowledgedRevision;
        private long observedRevision;
        private boolean isRejected;

        Write(PutRequest put, @Nullable Compare guard, @Nullable ByteString deletedKey) {
            this.put = put;
            this.guard = guard;
            this.deletedKey = deletedKey;
        }
    }

    /** The events that a watcher has received for a range and a span of revisions. */
    record WatchSpan(KeyRange keys, long fromRevision, long toRevision, List<Event> events) {}

    private record Read(KeyRange keys, long revision, List<KeyValue> entries) {}

    private record Conflict(Compare guard, long revision) {}

    /** The lease has been granted or renewed at a revision, by a request sent at some time. */
    private record Renewal(long revision, long earliestEndNanos) {}

    private final ProblemLog problems;
    private final Map<ByteString, Write> writes = new HashMap<>();
    private final List<Read> reads = new ArrayList<>();
    private final List<Conflict> conflicts = new ArrayList<>();
    private final List<WatchSpan> spans = new ArrayList<>();
    private final Map<Long, Renewal> renewals = new HashMap<>();
    private final Set<Long> revoked = new HashSet<>();
    private final NavigableMap<Long, List<Event>> changes = new TreeMap<>();
    private final Map<Long, Long> observedNanos = new HashMap<>();
    private long highestRevision = 1;

    EtcdAudit(ProblemLog problems) {
        this.problems = problems;
    }

    /** Returns the highest revision that any client has received. Call it before a request. */
    synchronized long highestRevision() {
        return highestRevision;
    }

    /** Returns the revision up to which all changes are known. */
    synchronized long observedRevision() {
        return changes.isEmpty() ? 1 : changes.lastKey();
    }

    /** Records the revision of a response, given {@link #highestRevision} before its request. */
    synchronized void onRevision(long before, long revision) {
        if (revision < before) {
            report(
                    Kind.VIOLATION,
                    "a response has revision %d after a client has seen %d",
                    revision,
                    before);
        }
        highestRevision = Math.max(highestRevision, revision);
    }

    synchronized void onSend(Write write) {
        write.minRevision = highestRevision + 1;
        writes.put(write.put.getValue(), write);
    }

    /**
     * Records the response of a write. Its outcome is unknown until this or {@link #onRejected}.
     */
    synchronized void onResponse(Write write, boolean succeeded, long revision) {
        onRevision(write.minRevision - 1, revision);
        if (succeeded) {
            write.acknowledgedRevision = revision;
        } else {
            write.isRejected = true;
            conflicts.add(new Conflict(Objects.requireNonNull(write.guard), revision));
        }
    }

    synchronized void onRejected(Write write) {
        write.isRejected = true;
    }

    synchronized void onRead(KeyRange keys, long revision, List<KeyValue> entries) {
        reads.add(new Read(keys, revision, entries));
    }

    synchronized void onRenewal(long lease, long revision, long earliestEndNanos) {
        renewals.put(lease, new Renewal(revision, earliestEndNanos));
    }

    /** Records that a revocation is about to be sent. */
    synchronized void onRevoke(long lease) {
        revoked.add(lease);
    }

    synchronized void onWatched(WatchSpan span) {
        spans.add(span);
        highestRevision = Math.max(highestRevision, span.toRevision());
    }

    /** Records one response of the watcher of all keys. */
    synchronized void onChanges(List<Event> events, long nowNanos) {
        long revision = 0; // a response has whole revisions
        for (Event event : events) {
            if (event.getKv().getModRevision() != revision) {
                revision = event.getKv().getModRevision();
                if (revision != observedRevision() + 1) {
                    report(
                            Kind.WATCH_MISMATCH,
                            "revision %d follows %d",
                            revision,
                            observedRevision());
                }
                observedNanos.put(revision, nowNanos);
            }
            changes.computeIfAbsent(revision, _ -> new ArrayList<>()).add(event);
        }
        highestRevision = Math.max(highestRevision, revision);
    }

    /** Checks everything up to {@link #observedRevision}, and returns the number of revisions. */
    synchronized long check() {
        NavigableMap<Long, Map<ByteString, KeyValue>> states = new TreeMap<>(Map.of(1L, Map.of()));
        changes.forEach((revision, events) -> {
            Map<ByteString, KeyValue> state =
                    new TreeMap<>(ByteString.unsignedLexicographicalComparator());
            state.putAll(states.lastEntry().getValue());
            List<Event> expected = execute(revision, events, state);
            if (!events.equals(expected)) {
                report(
                        Kind.WATCH_MISMATCH,
                        "revision %d has the events %s instead of %s",
                        revision,
                        events,
                        expected);
            }
            states.put(revision, state);
        });
        writes.values().forEach(this::checkOutcome);
        for (Read read : reads) {
            Map<ByteString, KeyValue> state = states.get(read.revision());
            if (state != null
                    && !read.entries()
                            .equals(
                                    state.values().stream()
                                            .filter(each -> contains(read.keys(), each))
                                            .toList())) {
                report(Kind.VIOLATION, "%s differs from the state %s", read, state.values());
            }
        }
        for (Conflict conflict : conflicts) {
            Map<ByteString, KeyValue> state = states.get(conflict.revision());
            if (state != null && holds(conflict.guard(), state)) {
                report(Kind.VIOLATION, "%s had no cause", conflict);
            }
        }
        spans.forEach(this::checkSpan);
        return changes.size();
    }

    /** Applies the request that has caused a revision, and returns the events that it must have. */
    private List<Event> execute(
            long revision, List<Event> events, Map<ByteString, KeyValue> state) {
        Event first = events.getFirst();
        if (first.getType() == Event.EventType.DELETE) {
            return endLease(revision, first.getPrevKv().getLease(), state);
        }
        Write write = writes.get(first.getKv().getValue());
        if (write == null) {
            return List.of();
        }
        if (write.observedRevision != 0) {
            report(
                    Kind.DOUBLED,
                    "revisions %d and %d are the same write",
                    write.observedRevision,
                    revision);
        }
        write.observedRevision = revision;
        if (write.guard != null && !holds(write.guard, state)) {
            report(Kind.VIOLATION, "revision %d ignores its comparison", revision);
        }
        Event put = put(revision, write.put, state);
        if (write.deletedKey != null && state.containsKey(write.deletedKey)) {
            return List.of(put, delete(revision, write.deletedKey, state));
        }
        return List.of(put);
    }

    private List<Event> endLease(long revision, long lease, Map<ByteString, KeyValue> state) {
        Renewal last = renewals.get(lease);
        if (last == null) {
            return List.of();
        }
        if (last.revision() >= revision) {
            report(
                    Kind.VIOLATION,
                    "lease %d was renewed after its end at revision %d",
                    lease,
                    revision);
        }
        if (!revoked.contains(lease)
                && Objects.requireNonNull(observedNanos.get(revision)) - last.earliestEndNanos()
                        < 0) {
            report(
                    Kind.EARLY_EXPIRY,
                    "lease %d ended before its TTL, at revision %d",
                    lease,
                    revision);
        }
        return List.copyOf(state.values()).stream()
                .filter(each -> each.getLease() == lease)
                .map(each -> delete(revision, each.getKey(), state))
                .toList();
    }

    private static Event put(long revision, PutRequest put, Map<ByteString, KeyValue> state) {
        KeyValue previous = state.get(put.getKey());
        KeyValue next =
                KeyValue.newBuilder()
                        .setKey(put.getKey())
                        .setValue(put.getValue())
                        .setLease(put.getLease())
                        .setModRevision(revision)
                        .setCreateRevision(
                                previous == null ? revision : previous.getCreateRevision())
                        .setVersion(previous == null ? 1 : previous.getVersion() + 1)
                        .build();
        state.put(put.getKey(), next);
        Event.Builder event = Event.newBuilder().setKv(next);
        return (previous == null ? event : event.setPrevKv(previous)).build();
    }

    private static Event delete(long revision, ByteString key, Map<ByteString, KeyValue> state) {
        return Event.newBuilder()
                .setType(Event.EventType.DELETE)
                .setKv(KeyValue.newBuilder().setKey(key).setModRevision(revision))
                .setPrevKv(state.remove(key))
                .build();
    }

    private static boolean holds(Compare guard, Map<ByteString, KeyValue> state) {
        return state.getOrDefault(guard.getKey(), KeyValue.getDefaultInstance()).getModRevision()
                == guard.getModRevision();
    }

    private void checkOutcome(Write write) {
        String value = write.put.getValue().toStringUtf8();
        if (write.acknowledgedRevision != 0
                && write.acknowledgedRevision <= observedRevision()
                && write.acknowledgedRevision != write.observedRevision) {
            report(
                    Kind.LOST,
                    "write %s is not at its revision %d",
                    value,
                    write.acknowledgedRevision);
        }
        if (write.observedRevision != 0
                && (write.isRejected || write.observedRevision < write.minRevision)) {
            report(
                    Kind.VIOLATION,
                    "write %s was rejected or not yet sent, but has revision %d",
                    value,
                    write.observedRevision);
        }
    }

    private void checkSpan(WatchSpan span) {
        if (span.toRevision() > observedRevision()) {
            return;
        }
        List<Event> expected =
                changes
                        .subMap(
                                span.fromRevision(),
                                Math.max(span.fromRevision(), span.toRevision() + 1))
                        .values()
                        .stream()
                        .flatMap(List::stream)
                        .filter(each -> contains(span.keys(), each.getKv()))
                        .map(each -> each.toBuilder().clearPrevKv().build())
                        .toList();
        if (!span.events().equals(expected)) {
            report(Kind.WATCH_MISMATCH, "%s should have the events %s", span, expected);
        }
    }

    private static boolean contains(KeyRange keys, KeyValue entry) {
        return keys.contains(Bytes.wrap(entry.getKey().toByteArray()));
    }

    @FormatMethod
    private void report(Kind kind, String format, Object... arguments) {
        problems.report(kind, "etcd: " + format.formatted(arguments).replaceAll("\\s+", " "));
    }
}
