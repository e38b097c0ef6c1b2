package io.flaredb.server.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;

/**
 * Renews the leases of one request in their regions. If the request allows it, the response omits
 * the regions that are late or have failed.
 */
final class ForwardedRenewal {
    // A partial response precedes the client's hedged attempt.
    private static final int WAIT_DIVISOR = 10;
    private static final long MAX_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    private final List<Bytes> ids;
    private final boolean allowsPartial;
    private final Map<Bytes, Long> ttls = new ConcurrentHashMap<>();
    private final CompletableFuture<LeaseKeepAliveResponse> result = new CompletableFuture<>();

    ForwardedRenewal(LeaseKeepAliveRequest request) {
        this.ids = request.getLeaseIdsList().stream().map(KvMessageMapper::toBytes).toList();
        this.allowsPartial = request.getAllowPartial();
    }

    CompletableFuture<LeaseKeepAliveResponse> send(
            BiFunction<List<Bytes>, BiConsumer<Bytes, Long>, CompletableFuture<Void>> renew,
            Deadline deadline,
            Timer timer) {
        renew.apply(ids.stream().distinct().toList(), ttls::put)
                .whenComplete((_, error) -> {
                    // Beside a denied lease, a partial response would show which IDs share its
                    // region.
                    if (error == null
                            || (hasPartialResult()
                                    && !(Futures.unwrap(error) instanceof AccessDeniedException))) {
                        respond();
                    } else {
                        result.completeExceptionally(error);
                    }
                });
        if (allowsPartial) {
            long waitNanos = Math.clamp(deadline.timeoutNanos() / WAIT_DIVISOR, 1, MAX_WAIT_NANOS);
            timer.poll(
                    result,
                    waitNanos,
                    () -> hasPartialResult() ? 0 : waitNanos,
                    () -> {
                        if (hasPartialResult()) { // the timer may have been closed
                            respond();
                        }
                    });
        }
        return result;
    }

    private boolean hasPartialResult() {
        return allowsPartial && !ttls.isEmpty();
    }

    private void respond() {
        var response = LeaseKeepAliveResponse.newBuilder();
        for (Bytes id : ids) {
            Long ttlMs = ttls.get(id);
            if (ttlMs == null) {
                response.addPending(response.getTtlMsCount());
            }
            response.addTtlMs(Objects.requireNonNullElse(ttlMs, 0L));
        }
        result.complete(response.build());
    }
}
