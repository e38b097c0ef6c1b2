package io.flaredb.client.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.grpc.Context;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** What a client's calls have to do with its caller, and with each other. */
class ChannelActivityInterceptorTest extends ReplicatedFixture {
    @Test
    void goesOnWhereTheRequestThatItsCallerServesWasCancelled() {
        db.raw().put(KEY, VALUE);
        try (Context.CancellableContext request = Context.current().withCancellation()) {
            request.cancel(null);
            request.run(() -> {
                assertThat(db.raw().scan(KeyRange.ALL)).containsExactly(new KeyValue(KEY, VALUE));
                db.raw().batchPut(Map.of(KEY, VALUE));
            });
        }
        assertThat(storeServer.connections).hasValue(1); // else it was taken for hanging
    }

    @Test
    void keepsItsStreamsWhenTheRequestEndsThatOpenedThem() {
        try (Context.CancellableContext request = Context.current().withCancellation()) {
            request.run(() -> db.tso().next());
        }
        for (int i = 0; i < 10; i++) {
            db.tso().next();
        }

        assertThat(placement.openedStreams).hasValue(1);
    }

    /** Tried again, since to a client a pause of the machine is a store that answers nobody. */
    @Test
    void staysWithAStoreThatTakesLongForABatchAndAnswersOthers() {
        db.raw().put(KEY, VALUE);

        await().atMost(PATIENT.timeout())
                .untilAsserted(() -> {
                    try (FlareDb own = connect(PATIENT)) {
                        assertStaysWithTheStore(own);
                    }
                });
    }

    private void assertStaysWithTheStore(FlareDb client) {
        client.raw().get(KEY);
        int connections = storeServer.connections.get();
        int calls = store.calls();
        int callsElsewhere = second.calls() + third.calls();
        store.then(new Step.ApplyAndHang());
        CompletableFuture<Map<Bytes, Bytes>> slow = client.raw().async().batchGet(List.of(KEY));
        await().until(() -> store.calls() > calls);

        while (!slow.isDone()) { // it is asked for once more after a second
            client.raw().put(KEY, VALUE);
        }

        assertThat(slow.join()).containsEntry(KEY, VALUE);
        assertThat(storeServer.connections).hasValue(connections);
        assertThat(second.calls() + third.calls()).isEqualTo(callsElsewhere);
    }
}
