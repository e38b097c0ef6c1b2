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
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Tests how the client hedges, queues and isolates transfers that outlast the per-attempt timeout.
 */
class SlowClientLinkTest extends SingleStoreFixture {
    private static final int MIB = 1 << 20;

    /** Takes 1.5 s at 1 MiB/s. The per-attempt timeout of a small request is 1 s. */
    private static final Bytes LARGE = Bytes.wrap(new byte[3 * MIB / 2]);

    /** Routes the client through a slow link, connects, and returns the link. */
    private TcpProxy connectAt(long bytesPerSecond) throws IOException {
        TcpProxy link = new TcpProxy().forwardTo(storeServer.port()).throttle(bytesPerSecond);
        placement.everythingOn("127.0.0.1:" + link.port());
        db.raw().get(KEY);
        store.contexts.clear();
        return link;
    }

    @Test
    void largeResponseOnBatchStreamIsRequestedOnce() throws IOException {
        try (TcpProxy link = connectAt(MIB)) {
            store.raw.put(KEY, LARGE);

            assertThat(db.raw().get(KEY)).contains(LARGE);
            assertThat(store.calls()).isOne();
        }
    }

    @Test
    void largeUnaryResponseIsRequestedOnce() throws IOException {
        try (TcpProxy link = connectAt(MIB)) {
            store.raw.put(KEY, LARGE);

            assertThat(db.raw().batchGet(List.of(KEY))).isEqualTo(Map.of(KEY, LARGE));
            assertThat(store.calls()).isOne();
        }
    }

    /** The upload takes 3 s, and the per-attempt timeout for its size is 2.5 s. */
    @Test
    void largeRequestIsSentOnce() throws IOException {
        storeServer.close();
        storeServer = ScriptedServer.start(store, new ScriptedLeadership());
        try (TcpProxy link = connectAt(MIB / 2)) {
            int connections = storeServer.connections.get();

            db.raw().put(KEY, LARGE);

            assertThat(store.calls()).isOne();
            assertThat(storeServer.connections).hasValue(connections); // a hedge would reconnect
        }
    }

    @Test
    void writesQueuedBehindAnUnfinishedUploadFailAsNotApplied() {
        shortTimeoutClient().raw().get(KEY);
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
        try (TcpProxy link = connectAt(MIB)) {
            link.stallAfter(64 * 1024);
            store.raw.put(KEY, LARGE);

            var value = db.raw().async().get(KEY);
            await().until(() -> store.calls() > 0);
            store.raw.put(KEY, VALUE);

            assertThat(value.join()).contains(VALUE);
        }
    }
}
