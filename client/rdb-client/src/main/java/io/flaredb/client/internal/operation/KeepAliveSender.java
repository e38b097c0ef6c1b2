package io.flaredb.client.internal.operation;

import com.google.common.collect.Comparators;
import com.google.common.collect.Lists;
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
import java.util.concurrent.CompletableFuture;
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
        runner.start(
                        "lease_keep_alive",
                        deadline,
                        shared ->
                                new LeaseRequests(kv, shared)
                                        .keepAlive(ids.stream().map(LeaseId::bytes).toList()))
                .whenComplete((ttls, error) -> {
                    if (error != null && ids.size() > 1 && isPermissionDenied(error)) {
                        // One lease of another user fails the whole request. Bisection isolates it.
                        int middle = ids.size() / 2;
                        renewBatch(ids.subList(0, middle), deadline, listener);
                        renewBatch(ids.subList(middle, ids.size()), deadline, listener);
                        return;
                    }
                    for (int i = 0; i < ids.size(); i++) {
                        if (error == null) {
                            listener.onResponse(ids.get(i), ttls.get(i) != 0);
                        } else {
                            listener.onFailure(ids.get(i));
                        }
                    }
                });
    }

    private static boolean isPermissionDenied(Throwable error) {
        return Futures.unwrap(error) instanceof AccessDeniedException denied
                && denied.reason() == AccessDeniedException.Reason.PERMISSION_DENIED;
    }

    @Override
    public CompletableFuture<Void> revoke(LeaseId id) {
        return runner.start(
                "lease_revoke",
                deadline ->
                        new LeaseRequests(kv, deadline)
                                .revoke(id.bytes())
                                .thenAccept(response -> {}));
    }
}
