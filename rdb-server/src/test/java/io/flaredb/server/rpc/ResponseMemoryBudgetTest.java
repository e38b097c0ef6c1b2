package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.FlareKvGrpc.FlareKvImplBase;
import io.flaredb.proto.kv.RawGetResponse;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Streams share the store's room for answers that nobody takes. */
class ResponseMemoryBudgetTest {
    private static final int MAX_BYTES = 10_000;

    private final ResponseMemoryBudget unsent = new ResponseMemoryBudget(MAX_BYTES);
    private final FakeCall<BatchCommandsResponse> slow = new FakeCall<>();
    private final ServerCommandStream ofSlow = stream(slow);
    private final ServerCommandStream other = stream(new FakeCall<>());

    private ServerCommandStream stream(FakeCall<BatchCommandsResponse> out) {
        return new ServerCommandStream(
                new FlareKvImplBase() {}, out, Runnable::run, unsent, over -> {});
    }

    private static BatchResponse large() {
        ByteString value = ByteString.copyFrom(new byte[MAX_BYTES]);
        return BatchResponse.newBuilder()
                .setRawGet(RawGetResponse.newBuilder().setValue(value))
                .build();
    }

    @Test
    void ofASlowStreamLeaveNoRoomInOthersUntilTheyAreTaken() {
        slow.ready = false;
        ofSlow.answer(large());
        assertThat(other.hasRoom()).isFalse();

        slow.ready = true;
        slow.onReady.run();

        assertThat(other.hasRoom()).isTrue();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void ofABrokenStreamLeaveRoomAlsoThoseThatCameLate(boolean byClient) {
        slow.ready = false;
        ofSlow.answer(large());
        assertThat(other.hasRoom()).isFalse();

        (byClient ? slow.onCancel : slow.onClose).run(); // the latter where gRPC ended it

        assertThat(other.hasRoom()).isTrue();
        ofSlow.answer(large());
        assertThat(other.hasRoom()).isTrue();
    }
}
