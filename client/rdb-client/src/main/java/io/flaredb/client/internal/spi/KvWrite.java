package io.flaredb.client.internal.spi;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import java.util.Collections;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Describes a write to one region for {@link KvSender#write}.
 *
 * @param keys the keys of the write in request order, or the start key of a range. The lowest key
 *     selects the region.
 * @param request builds the request of one attempt. Only the region context and the request ID may
 *     differ between attempts. It may throw to abandon the write.
 * @param result maps the successful response
 * @param outcome converts a result that arrives after the deadline, for {@link
 *     OutcomeUnknownException#resolve}
 */
public record KvWrite<Q, R, T extends @Nullable Object>(
        KvMethod<Q, R> method,
        List<Bytes> keys,
        BiFunction<RegionRef, RequestId, Q> request,
        Function<R, T> result,
        Function<T, WriteOutcome> outcome) {
    /** Describes a write whose response reports only success. */
    @SuppressWarnings("NullAway") // null is the only value of Void
    public static <Q, R> KvWrite<Q, R, Void> withoutResult(
            KvMethod<Q, R> method, List<Bytes> keys, BiFunction<RegionRef, RequestId, Q> request) {
        return new KvWrite<>(method, keys, request, response -> null, WriteOutcomes::written);
    }

    /** Describes a write of one key, which may not have been validated yet. */
    public static <Q, R, T> KvWrite<Q, R, T> ofKey(
            KvMethod<Q, R> method,
            Bytes key,
            BiFunction<RegionRef, RequestId, Q> request,
            Function<R, T> result,
            Function<T, WriteOutcome> outcome) {
        return new KvWrite<>(method, Collections.singletonList(key), request, result, outcome);
    }

    /** Returns the key that selects the region. */
    public Bytes routingKey() {
        return keys.size() == 1 ? keys.get(0) : Collections.min(keys);
    }

    /** Returns whether the write has one outcome, even if its keys turn out to span regions. */
    public boolean isAtomic() {
        return method != KvMethod.RAW_DELETE_RANGE
                && method != KvMethod.CAS_DELETE_RANGE
                && (method != KvMethod.RAW_BATCH_PUT || keys.size() == 1);
    }
}
