package io.flaredb.client.transport;

import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.BatchResponse.ResponseCase;
import io.grpc.MethodDescriptor;
import java.util.function.BiConsumer;
import java.util.function.Function;

/** How requests of one kind travel. */
public sealed interface Way<Q, A> {
    /** For a call of its own. */
    MethodDescriptor<Q, A> descriptor();

    /** Each in a call of its own: rare ones, and those that may be large or take long. */
    record Alone<Q, A>(MethodDescriptor<Q, A> descriptor) implements Way<Q, A> {}

    /**
     * Together with others, over the store's stream; those that are large go alone.
     *
     * @param packing puts a request in its envelope
     * @param expected how its answer is marked
     * @param unpacking takes such an answer out
     */
    record Together<Q, A>(
            MethodDescriptor<Q, A> descriptor,
            BiConsumer<BatchCommand.Builder, Q> packing,
            ResponseCase expected,
            Function<BatchResponse, A> unpacking)
            implements Way<Q, A> {}
}
