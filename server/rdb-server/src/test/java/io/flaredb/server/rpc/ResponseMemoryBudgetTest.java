package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.grpc.Context;
import java.nio.file.Path;
import java.util.Collections;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that all streams share the store's budget for unsent responses. */
class ResponseMemoryBudgetTest {
    private static final int MAX_BYTES = 10_000;

    private final MemoryBudget budget = new MemoryBudget(HeapBudget.UNSENT_RESPONSES, MAX_BYTES);
    private final FakeCall<BatchCommandsResponse> slow = new FakeCall<>();
    @TempDir Path dataDir;
    private StoreNode node;
    private ServerCommandStream slowStream;
    private ServerCommandStream other;

    @BeforeEach
    void open() {
        node = StoreNode.open(dataDir, TestStores.DEFAULTS, _ -> {});
        slowStream = stream(slow);
        other = stream(new FakeCall<>());
    }

    @AfterEach
    void close() {
        node.close();
    }

    private ServerCommandStream stream(FakeCall<BatchCommandsResponse> out) {
        return new ServerCommandStream(node.handler(), out, Runnable::run, budget, _ -> {});
    }

    private static BatchResponse large() {
        ByteString value = ByteString.copyFrom(new byte[MAX_BYTES]);
        return BatchResponse.newBuilder()
                .setRawGet(RawGetResponse.newBuilder().setValue(value))
                .build();
    }

    @Test
    void slowStreamExhaustsSharedBudgetUntilClientReads() {
        slow.ready = false;
        slowStream.send(large(), null);
        assertThat(other.hasResponseCapacity()).isFalse();

        slow.ready = true;
        slow.onReady.run();

        assertThat(other.hasResponseCapacity()).isTrue();
    }

    /** Small responses use far more heap than their encoded size, which the budget counts. */
    @Test
    void streamStopsReadingCommandsWhileItsClientReadsNoResponses() {
        slow.ready = false;
        BatchCommandsRequest message =
                BatchCommandsRequest.newBuilder()
                        .addAllCommands(Collections.nCopies(512, BatchCommand.getDefaultInstance()))
                        .build();
        int delivered = 0;
        for (; delivered < Math.min(slow.requestedMessages, 100); delivered++) {
            slowStream.onNext(message);
        }
        assertThat(delivered * 512).isEqualTo(2_048);

        slow.ready = true;
        slow.onReady.run();

        assertThat(slow.requestedMessages).isEqualTo(delivered + 1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void closedStreamReleasesBudgetIncludingLateResponses(boolean byClient) {
        slow.ready = false;
        slowStream.send(large(), null);
        assertThat(other.hasResponseCapacity()).isFalse();

        (byClient ? slow.onCancel : slow.onClose).run(); // onClose: gRPC ended the call

        assertThat(other.hasResponseCapacity()).isTrue();
        slowStream.send(large(), null);
        assertThat(other.hasResponseCapacity()).isTrue();
    }

    @Test
    void forwardedResponsesOfOneUserLeaveCapacityForAnother() throws Exception {
        var alice = unaryCall(CallerIdentity.NODE, "alice");
        alice.respond(large());

        assertThat(unaryCall(CallerIdentity.NODE, "bob").hasResponseCapacity()).isTrue();
        assertThat(unaryCall(CallerIdentity.user("alice"), "").hasResponseCapacity()).isFalse();
        assertThat(unaryCall(CallerIdentity.user("alice"), "bob").hasResponseCapacity()).isFalse();
        assertThat(alice.hasResponseCapacity()).isFalse();
    }

    private UnaryResponder<BatchResponse> unaryCall(CallerIdentity sender, String onBehalfOf)
            throws Exception {
        return sender.attachTo(Context.ROOT)
                .call(() ->
                        new UnaryResponder<>(
                                new FakeCall<BatchResponse>(), Runnable::run, budget, onBehalfOf));
    }
}
