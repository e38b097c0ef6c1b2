package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedLeadership;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.testfaults.TcpProxy;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Tests how the client hedges, queues and isolates transfers that outlast the per-attempt timeout.
 */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for transfers
class SlowClientLinkTest extends SingleStoreFixture {
    private static final int MIB = 1 << 20;

    /** Exceeds a pause of the JVM, during which the link is silent. */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(3);

    private static final int BYTES_PER_SECOND = 3 * MIB / 8;

    /** Takes 4 s on the slow link. */
    private static final Bytes LARGE = Bytes.wrap(new byte[3 * MIB / 2]);

    /** Routes the client through a slow link, connects, and returns the link. */
    private TcpProxy connectSlowly() throws IOException {
        TcpProxy link = new TcpProxy().forwardTo(storeServer.port()).throttle(BYTES_PER_SECOND);
        placement.everythingOn("127.0.0.1:" + link.port());
        db.raw().get(KEY);
        store.contexts.clear();
        deadlines.hedgeAfter(ATTEMPT_TIMEOUT);
        return link;
    }

    @Test
    void largeResponseOnBatchStreamIsRequestedOnce() throws IOException {
        try (TcpProxy link = connectSlowly()) {
            store.raw.put(KEY, LARGE);

            assertThat(db.raw().get(KEY)).contains(LARGE);
            assertThat(store.calls()).isOne();
        }
    }

    @Test
    void largeUnaryResponseIsRequestedOnce() throws IOException {
        try (TcpProxy link = connectSlowly()) {
            store.raw.put(KEY, LARGE);

            assertThat(db.raw().batchGet(List.of(KEY))).isEqualTo(Map.of(KEY, LARGE));
            assertThat(store.calls()).isOne();
        }
    }

    /**
     * The upload takes 4.5 s, and the per-attempt timeout for its size is 4 s. That exceeds a pause
     * plus the time between two window updates, which are the only data that the client receives.
     */
    @Test
    void largeRequestIsSentOnce() throws IOException {
        storeServer.close();
        storeServer = ScriptedServer.start(store, new ScriptedLeadership());
        try (TcpProxy link = connectSlowly()) {
            int connections = storeServer.connections.get();

            link.throttle(2 * MIB / 3);

            db.raw().put(KEY, Bytes.wrap(new byte[3 * MIB]));

            assertThat(store.calls()).isOne();
            assertThat(storeServer.connections).hasValue(connections); // a hedge would reconnect
        }
    }

    @Test
    void writesQueuedBehindAnUnfinishedUploadFailAsNotApplied() {
        db.raw().get(KEY);
        shortTimeoutClient();
        store.hangFromNowOn();

        var puts = Stream.generate(() -> db.raw().async().put(KEY, LARGE)).limit(8).toList();

        assertThat(puts.stream().map(put -> put.handle((done, error) -> error).join()))
                .filteredOn(UnavailableException.class::isInstance)
                .hasSizeGreaterThanOrEqualTo(4);
    }

    @Test
    void locksDoNotShareTheConnectionOfBulkTransfers() {
        db.raw().put(KEY, LARGE);
        int connections = storeServer.connections.get();

        assertThat(db.recipes().election(KEY).leader()).isEmpty();

        assertThat(storeServer.connections).hasValueGreaterThan(connections);
    }

    @Test
    void stalledResponseIsHedged() throws IOException {
        try (TcpProxy link = connectSlowly()) {
            deadlines.hedge();
            link.stallAfter(64 * 1024);
            store.raw.put(KEY, LARGE);

            var value = db.raw().async().get(KEY);
            await().until(() -> store.calls() > 0);
            store.raw.put(KEY, VALUE);

            assertThat(value.join()).contains(VALUE);
        }
    }
}
