package io.flaredb.it.torture.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.it.torture.verdict.WatchAudit.Change;
import io.flaredb.it.torture.verdict.WatchAudit.EarlyTrim;
import io.flaredb.it.torture.verdict.WatchAudit.WatcherLog;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class WatchAuditTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final KeyRange RANGE = new KeyRange(Bytes.utf8("a"), Bytes.utf8("m"));
    private static final Change PUT_1 = put(1);
    private static final Change PUT_2 = put(2);
    private static final Change DELETE_2 = Change.delete(2);
    private static final Change PUT_5 = put(5);

    private final WatchAudit audit = new WatchAudit();

    private static Change put(long version) {
        return Change.put(version, Bytes.utf8("value " + version));
    }

    @BeforeEach
    void writeHistory() {
        audit.recordAcknowledged(KEY, PUT_1, 10, 11);
        audit.recordAcknowledged(KEY, PUT_2, 20, 21);
        audit.recordAcknowledged(KEY, DELETE_2, 30, 31);
        audit.recordAcknowledged(KEY, PUT_5, 40, 41);
    }

    private WatcherLog watcher(long start, Change... events) {
        WatcherLog log = audit.addWatcher("w", RANGE, false, start);
        log.recordEstablished(start + 1);
        receive(log, events);
        return log;
    }

    private static void receive(WatcherLog log, Change... events) {
        for (Change event : events) {
            log.recordEvent(KEY, event, false);
        }
    }

    private void assertMismatch(String text) {
        assertThat(audit.mismatches()).singleElement().asString().contains(text);
    }

    @Test
    void acceptsEveryChangeSinceTheStartOfTheWatch() {
        watcher(0, PUT_1, PUT_2, DELETE_2, PUT_5);
        watcher(25, DELETE_2, PUT_5);
        watcher(20, PUT_2, DELETE_2, PUT_5); // concurrent with the second put
        watcher(20, DELETE_2, PUT_5);
        watcher(0, PUT_1).recordClosed();

        assertThat(audit.mismatches()).isEmpty();
        assertThat(audit.events()).isEqualTo(12);
    }

    @Test
    void detectsMissingEvent() {
        watcher(0, PUT_1, DELETE_2, PUT_5);

        assertMismatch("received DELETE of version 2, but expected PUT of version 2");
    }

    @Test
    void detectsMissingFirstEvent() {
        watcher(0, PUT_2, DELETE_2, PUT_5);

        assertMismatch("expected PUT of version 1");
    }

    @Test
    void detectsWatcherThatFellSilent() {
        watcher(0, PUT_1, PUT_2, DELETE_2);

        assertMismatch("did not receive PUT of version 5");
    }

    @Test
    void detectsDuplicateEvent() {
        watcher(0, PUT_1, PUT_2, PUT_2, DELETE_2, PUT_5);

        assertMismatch("received PUT of version 2, but expected DELETE");
    }

    @Test
    void detectsEventFromBeforeTheWatch() {
        watcher(25, PUT_2, DELETE_2, PUT_5);

        assertMismatch("received PUT of version 2, but expected DELETE");
    }

    @Test
    void detectsWrongValueVersionTypeAndKey() {
        watcher(0, Change.put(1, Bytes.utf8("other")));
        watcher(0, Change.put(7, PUT_1.value()));
        watcher(25, Change.expire(2));
        watcher(50).recordEvent(Bytes.utf8("b"), PUT_1, false);

        assertThat(audit.mismatches()).hasSize(4).allMatch(text -> text.contains("written"));
    }

    @Test
    void acceptsUnknownWriteWhetherOrNotItTookEffect() {
        Change unknown = Change.put(WatchAudit.UNKNOWN_VERSION, put(6).value());
        audit.recordUnknown(KEY, unknown, 60);
        watcher(50);
        watcher(50, put(6));

        assertThat(audit.mismatches()).isEmpty();
    }

    @Test
    void requiresExpiry() {
        audit.recordEventual(KEY, Change.expire(5), 40);
        watcher(35, PUT_5, Change.expire(5));
        watcher(35, PUT_5);

        assertMismatch("did not receive EXPIRE of version 5");
    }

    @Test
    void acceptsGapAtResync() {
        WatcherLog present = watcher(0, PUT_1);
        present.recordResync(RANGE, 50);
        present.recordEvent(KEY, PUT_5, true);
        present.recordSynced(50);
        WatcherLog absent = watcher(0, PUT_1);
        absent.recordResync(RANGE, 50);
        absent.recordSynced(35);
        receive(absent, PUT_5);

        assertThat(audit.mismatches()).isEmpty();
        assertThat(audit.resyncs()).isEqualTo(2);
    }

    @Test
    void acceptsResyncOnlyOfAnOldPositionOrAfterAnEarlyTrim() {
        WatcherLog log = watcher(0, PUT_1, PUT_2);
        log.recordResync(RANGE, 50);
        log.recordEvent(KEY, PUT_5, true);

        assertThat(audit.unexplainedResyncs(30, List.of())).isEmpty();
        assertThat(audit.unexplainedResyncs(31, List.of(new EarlyTrim(15, 25)))).isEmpty();
        List<EarlyTrim> unrelated = List.of(new EarlyTrim(5, 19), new EarlyTrim(51, 60));
        assertThat(audit.unexplainedResyncs(31, unrelated))
                .singleElement()
                .asString()
                .contains("without a cause");
    }

    @Test
    void resyncOfAnotherRangeExcusesNoGap() {
        WatcherLog log = watcher(0, PUT_1);
        log.recordResync(new KeyRange(Bytes.utf8("a"), Bytes.utf8("b")), 50);
        log.recordSynced(35);
        receive(log, PUT_5);

        assertMismatch("expected PUT of version 2");
    }

    @Test
    void detectsResyncToAnEarlierState() {
        WatcherLog log = watcher(0, PUT_1, PUT_2);
        log.recordResync(RANGE, 50);
        log.recordEvent(KEY, PUT_1, true);

        assertMismatch("received PUT of version 1 as current state");
    }

    @Test
    void detectsGapAfterResync() {
        WatcherLog log = watcher(0);
        log.recordResync(RANGE, 50);
        log.recordSynced(5);
        receive(log, PUT_5);

        assertMismatch("expected PUT of version 1");
    }

    @Test
    void detectsStaleInitialState() {
        audit.addWatcher("w", RANGE, true, 25).recordEvent(KEY, PUT_1, true);

        assertMismatch("expected PUT of version 2 as current state");
    }

    @Test
    void detectsKeyThatIsMissingFromCompleteInitialState() {
        audit.addWatcher("interrupted", RANGE, true, 25).recordClosed();
        WatcherLog log = audit.addWatcher("w", RANGE, true, 25);
        log.recordSynced(26);
        log.recordClosed();

        assertMismatch("w, key \"k\": did not receive PUT of version 2 as current state");
    }
}
