package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.KeyValue;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.grpc.Context;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/**
 * Calls are independent of the caller's gRPC context, and activity on a channel shows that its
 * store is healthy.
 */
class ChannelActivityInterceptorTest extends ReplicatedFixture {
    @Test
    void ignoresCancelledCallerContext() {
        db.raw().put(KEY, VALUE);
        try (Context.CancellableContext request = Context.current().withCancellation()) {
            request.cancel(null);
            request.run(() -> {
                assertThat(db.raw().scan(KeyRange.ALL)).containsExactly(new KeyValue(KEY, VALUE));
                db.raw().batchPut(Map.of(KEY, VALUE));
            });
        }
        // a reconnect would mean that a call timed out
        assertThat(storeServer.connections).hasValue(1);
    }

    @Test
    void keepsStreamWhenOpeningContextIsCancelled() {
        try (Context.CancellableContext request = Context.current().withCancellation()) {
            request.run(() -> db.tso().next());
        }
        for (int i = 0; i < 10; i++) {
            db.tso().next();
        }

        assertThat(placement.openedStreams).hasValue(1);
    }

    @Test
    void keepsUsingResponsiveStoreWhenOneRequestIsSlow() {
        db.raw().put(KEY, VALUE);
        // A pause cannot silence the store for the second half of this time.
        deadlines.hedgeAfter(Duration.ofSeconds(5));
        store.then(new Step.ApplyAndHang());

        CompletableFuture<Map<Bytes, Bytes>> slow = db.raw().async().batchGet(List.of(KEY));
        await().until(() -> store.calls() > 1);
        await().until(() -> {
            db.raw().put(KEY, VALUE);
            return slow.isDone();
        });

        assertThat(slow.join()).containsEntry(KEY, VALUE);
        assertThat(storeServer.connections).hasValue(1);
        assertThat(second.calls() + third.calls()).isZero();
    }
}
