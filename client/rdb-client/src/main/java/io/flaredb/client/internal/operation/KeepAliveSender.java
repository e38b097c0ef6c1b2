package io.flaredb.client.internal.operation;

import com.google.common.collect.Comparators;
import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.keepalive.LeaseTransport;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Supplier;

/** Sends the requests of automatically renewed leases, with one renewal per region. Thread-safe. */
public final class KeepAliveSender implements LeaseTransport {
    private final KvSender kv;
    private final Duration maxTimeout;
    private final Supplier<Duration> overloadTimeout;
    private final OperationRunner runner;

    public KeepAliveSender(
            KvSender kv, FlareDbOptions options, Supplier<Duration> overloadTimeout) {
        this.kv = kv;
        this.maxTimeout = options.timeout();
        this.overloadTimeout = overloadTimeout;
        // Separate permits, so that an application at its in-flight limit does not lose its leases.
        this.runner =
                OperationRunner.direct(
                        options, new OperationRunner.Lifecycle(FlareDbOptions.defaults()));
    }

    @Override
    public void renew(List<LeaseId> ids, Duration timeout, RenewalListener listener) {
        // A longer timeout also delays the hedged attempt, for which a short lease has no time.
        Deadline deadline =
                Deadline.after(
                        Comparators.max(
                                Comparators.min(timeout, maxTimeout),
                                Comparators.min(timeout.dividedBy(2), overloadTimeout.get())));
        KeyPartitioner.group(kv, ids, LeaseId::bytes, deadline)
                .whenComplete((groups, error) -> {
                    if (error != null) {
                        ids.forEach(listener::onFailure);
                        return;
                    }
                    for (List<LeaseId> group : groups) {
                        Lists.partition(group, SizeLimits.MAX_BATCH_ENTRIES)
                                .forEach(batch -> renewBatch(batch, deadline, listener));
                    }
                });
    }

    private void renewBatch(List<LeaseId> ids, Deadline deadline, RenewalListener listener) {
        Map<Bytes, LeaseId> unreported =
                new ConcurrentHashMap<>(Maps.uniqueIndex(ids, LeaseId::bytes));
        BiConsumer<Bytes, Long> onRenewed =
                (id, ttlMs) -> {
                    LeaseId lease = unreported.remove(id);
                    if (lease != null) {
                        listener.onResponse(lease, ttlMs != 0);
                    }
                };
        runner.start(
                        "lease_keep_alive",
                        deadline,
                        shared ->
                                new LeaseRequests(kv, shared)
                                        .keepAlive(Lists.transform(ids, LeaseId::bytes), onRenewed))
                .whenComplete((done, error) -> {
                    List<LeaseId> failed =
                            ids.stream()
                                    .filter(id -> unreported.remove(id.bytes()) != null)
                                    .toList();
                    if (error != null && failed.size() > 1 && isPermissionDenied(error)) {
                        // One lease of another user fails the whole request. Bisection isolates it.
                        int middle = failed.size() / 2;
                        renewBatch(failed.subList(0, middle), deadline, listener);
                        renewBatch(failed.subList(middle, failed.size()), deadline, listener);
                    } else {
                        failed.forEach(listener::onFailure);
                    }
                });
    }

    private static boolean isPermissionDenied(Throwable error) {
        return Futures.unwrap(error) instanceof AccessDeniedException denied
                && denied.reason() == AccessDeniedException.Reason.PERMISSION_DENIED;
    }

    @Override
    public CompletableFuture<Void> revoke(LeaseId id, Duration timeout) {
        return runner.withTimeout(() -> timeout)
                .start(
                        "lease_revoke",
                        deadline ->
                                new LeaseRequests(kv, deadline)
                                        .revoke(id.bytes())
                                        .thenAccept(response -> {}));
    }
}
