package io.flaredb.it.torture.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class EtcdAuditTest {
    private static final ByteString KEY = copyFromUtf8("k");
    private static final long LEASE = 7;
    private static final KeyValue FIRST =
            KeyValue.newBuilder()
                    .setKey(KEY)
                    .setValue(copyFromUtf8("first"))
                    .setLease(LEASE)
                    .setCreateRevision(2)
                    .setModRevision(2)
                    .setVersion(1)
                    .build();
    private static final Event CREATION = Event.newBuilder().setKv(FIRST).build();
    private static final Event EXPIRY =
            Event.newBuilder()
                    .setType(Event.EventType.DELETE)
                    .setKv(KeyValue.newBuilder().setKey(KEY).setModRevision(3))
                    .setPrevKv(FIRST)
                    .build();

    private final ProblemLog problems = new ProblemLog();
    private final EtcdAudit audit = new EtcdAudit(problems);

    @BeforeEach
    void putALeasedKey() {
        audit.onRenewal(LEASE, 1, 100);
        audit.onResponse(send("first", null), true, 2);
        audit.onChanges(List.of(CREATION), 0);
    }

    @Test
    void acceptsACorrectHistory() {
        audit.onRead(KeyRange.ALL, 2, List.of(FIRST));
        audit.onResponse(send("conflict", guard(0)), false, 2);
        send("unknown", null);
        audit.onChanges(List.of(EXPIRY), 100);
        audit.onWatched(new EtcdAudit.WatchSpan(KeyRange.ALL, 1, 2, List.of(CREATION)));

        assertThat(audit.check()).isEqualTo(2);
        assertThat(problems.all()).isEmpty();
    }

    @Test
    void findsAStaleRevision() {
        audit.onRevision(audit.highestRevision(), 1);
        assertFound(Kind.VIOLATION);
    }

    @Test
    void findsAWrongRead() {
        audit.onRead(KeyRange.ALL, 2, List.of());
        assertFound(Kind.VIOLATION);
    }

    @Test
    void findsAWriteThatWasAppliedTwice() {
        audit.onChanges(List.of(overwrite("first")), 0);
        assertFound(Kind.DOUBLED);
    }

    @Test
    void findsALostWrite() {
        audit.onResponse(send("lost", null), true, 3);
        audit.onChanges(List.of(EXPIRY), 100);
        assertFound(Kind.LOST);
    }

    @Test
    void findsARejectedWriteThatWasApplied() {
        audit.onRejected(send("rejected", null));
        audit.onChanges(List.of(overwrite("rejected")), 0);
        assertFound(Kind.VIOLATION);
    }

    @Test
    void findsAnIgnoredComparison() {
        send("second", guard(0));
        audit.onChanges(List.of(overwrite("second")), 0);
        assertFound(Kind.VIOLATION);
    }

    @Test
    void findsAConflictWithoutACause() {
        audit.onResponse(send("second", guard(2)), false, 2);
        assertFound(Kind.VIOLATION);
    }

    @Test
    void findsAnEarlyExpiry() {
        audit.onChanges(List.of(EXPIRY), 99);
        assertFound(Kind.EARLY_EXPIRY);
    }

    @Test
    void findsProgressThatOvertakesAnEvent() {
        audit.onWatched(new EtcdAudit.WatchSpan(KeyRange.ALL, 1, 2, List.of()));
        assertFound(Kind.WATCH_MISMATCH);
    }

    @Test
    void findsARepeatedEvent() {
        audit.onWatched(new EtcdAudit.WatchSpan(KeyRange.ALL, 3, 2, List.of(CREATION)));
        assertFound(Kind.WATCH_MISMATCH);
    }

    @CanIgnoreReturnValue
    private EtcdAudit.Write send(String value, @Nullable Compare guard) {
        var write =
                new EtcdAudit.Write(
                        PutRequest.newBuilder()
                                .setKey(KEY)
                                .setValue(copyFromUtf8(value))
                                .setLease(LEASE)
                                .build(),
                        guard,
                        null);
        audit.onSend(write);
        return write;
    }

    private static Compare guard(long modRevision) {
        return Compare.newBuilder().setKey(KEY).setModRevision(modRevision).build();
    }

    private static Event overwrite(String value) {
        return Event.newBuilder()
                .setKv(
                        FIRST.toBuilder()
                                .setValue(copyFromUtf8(value))
                                .setModRevision(3)
                                .setVersion(2))
                .setPrevKv(FIRST)
                .build();
    }

    private void assertFound(Kind kind) {
        var _ = audit.check();
        assertThat(problems.count(kind)).as("%s", problems.all()).isEqualTo(1);
    }
}
