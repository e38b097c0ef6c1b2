package io.flaredb.client.internal.remote;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Describes how the remote client sends and retries one RPC of a store.
 *
 * @param batching the accessors for the batch stream, or null if the RPC is always unary
 * @param effect what a request may have changed if its response is lost
 * @param regionError returns the region error of a response, or null
 */
record StoreMethod<Q, R>(
        MethodDescriptor<Q, R> descriptor,
        KvMethod.@Nullable Batching<Q, R> batching,
        Effect effect,
        Function<R, @Nullable RegionError> regionError) {
    private static final List<StoreMethod<?, ?>> KV_METHODS =
            KvMethod.values().stream().<StoreMethod<?, ?>>map(StoreMethod::describe).toList();

    /** The effect of an RPC, which determines whether it may be retried. */
    enum Effect {
        /** Always safe to retry. */
        NONE,
        /** Changes keys. Safe to retry and to hedge with the same request ID. */
        WRITE,
        /**
         * Changes a region's members, leader or range. May be slow, and is not retried once sent.
         */
        CHANGE
    }

    /** Describes an RPC that is not a {@link KvMethod}. */
    static <Q, R> StoreMethod<Q, R> of(
            MethodDescriptor<Q, R> descriptor,
            Effect effect,
            Predicate<R> hasError,
            Function<R, RegionError> getError) {
        return new StoreMethod<>(
                descriptor,
                null,
                effect,
                response -> hasError.test(response) ? getError.apply(response) : null);
    }

    /** Returns the description of a key-value RPC. */
    @SuppressWarnings("unchecked") // the element at a method's ordinal was derived from that method
    static <Q, R> StoreMethod<Q, R> of(KvMethod<Q, R> method) {
        return (StoreMethod<Q, R>) KV_METHODS.get(method.ordinal());
    }

    /** Returns the description of a request for {@link KvMethod#AUTHORIZE_ONLY}. */
    static <Q, R> StoreMethod<Q, R> authorizing(KvMethod<Q, R> method) {
        return new StoreMethod<>(
                method.descriptor(),
                null,
                Effect.NONE,
                response -> {
                    RegionError error = method.regionError(response);
                    return error != null && error.hasRegionNotFound() ? null : error;
                });
    }

    private static <Q, R> StoreMethod<Q, R> describe(KvMethod<Q, R> method) {
        Effect effect =
                switch (method.kind()) {
                    case READ, REPEATABLE, RESOLVE -> Effect.NONE;
                    case WRITE -> Effect.WRITE;
                };
        return new StoreMethod<>(
                method.descriptor(), method.batching(), effect, method::regionError);
    }
}
