package io.flaredb.client.internal.keepalive;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Runs the renewer on a simulated clock and timer. */
class LeaseRenewerTest {
    private static final Duration TTL = Duration.ofSeconds(10);

    private record Task(long at, Runnable action) {}

    private record Request(
            List<LeaseId> ids, long sentAtMs, LeaseTransport.RenewalListener listener) {
        void respond(boolean live) {
            ids.forEach(id -> listener.onResponse(id, live));
        }

        void fail() {
            ids.forEach(listener::onFailure);
        }
    }

    private final PriorityQueue<Task> tasks =
            new PriorityQueue<>(Comparator.comparingLong(Task::at));
    private final List<Request> requests = new ArrayList<>();
    private final List<LeaseId> revoked = new ArrayList<>();
    private final AtomicInteger losses = new AtomicInteger();
    private long nanos;
    private boolean respondsImmediately;
    private int nextId;

    private final LeaseRenewer renewer =
            new LeaseRenewer(
                    new LeaseTransport() {
                        @Override
                        public void renew(
                                List<LeaseId> ids, Duration timeout, RenewalListener listener) {
                            Request request =
                                    new Request(
                                            ids, TimeUnit.NANOSECONDS.toMillis(nanos), listener);
                            requests.add(request);
                            if (respondsImmediately) {
                                request.respond(true);
                            }
                        }

                        @Override
                        public CompletableFuture<Void> revoke(LeaseId id, Duration timeout) {
                            revoked.add(id);
                            return CompletableFuture.failedFuture(
                                    new IllegalStateException("unavailable"));
                        }
                    },
                    (delay, action) -> {
                        Task task = new Task(nanos + delay, action);
                        tasks.add(task);
                        return () -> tasks.remove(task);
                    },
                    () -> nanos,
                    Runnable::run,
                    Runnable::run,
                    ClientMetrics.NONE);

    @Test
    void renewsTenThousandLeasesWithAFewRequestsPerSecond() {
        respondsImmediately = true;
        List<Lease> leases = new ArrayList<>();
        for (int ms = 0; ms < 10_000; ms++) {
            runUntil(ms);
            leases.add(grant(TTL));
        }
        requests.clear();
        runUntil(30_000);

        assertThat(requests).hasSizeBetween(6, 40);
        assertThat(requests.stream().mapToInt(request -> request.ids().size()).sum())
                .isBetween(60_000, 70_000);
        assertThat(leases).allMatch(Lease::isValid);
        assertThat(losses).hasValue(0);
        assertThat(tasks).hasSize(1);
    }

    @Test
    void leasesThatAreRenewedThroughAnOutageShareOneRequestAfterIt() {
        List<Lease> leases = List.of(grant(TTL), grant(TTL), grant(TTL));
        leases.forEach(LeaseRenewer::renewThroughOutages);
        for (int ms = 5_000; ms <= 30_000; ms += 5_000) {
            runUntil(ms);
            requests.forEach(Request::fail);
            requests.clear();
        }
        assertThat(leases).noneMatch(Lease::isValid);

        respondsImmediately = true;
        runUntil(31_000);
        assertThat(requests).hasSize(1);
        assertThat(leases).allMatch(Lease::isValid);
        assertThat(losses).hasValue(0);

        renewer.onEnded(leases.get(0).id());
        assertThat(losses).hasValue(1);
    }

    @Test
    void reportsTheLossBeforeTheTtlHasPassedSinceTheLastRenewalWasSent() {
        Lease lease = grant(TTL);
        runUntil(8_000);
        long sentAtMs = requests.get(0).sentAtMs();
        requests.get(0).respond(true); // the response is almost 5 s late

        runUntil(sentAtMs + 9_000);
        assertThat(lease.isValid()).isTrue();
        assertThat(losses).hasValue(0);
        runUntil(sentAtMs + 9_900);
        assertThat(lease.isValid()).isFalse();
        assertThat(losses).hasValue(1);
    }

    @Test
    void lateResponseDoesNotReviveALeaseAfterAPause() {
        Lease lease = grant(TTL);
        runUntil(4_000);
        nanos = TimeUnit.SECONDS.toNanos(11); // the timer has not run yet
        assertThat(lease.isValid()).isFalse();

        requests.get(0).respond(true);
        assertThat(lease.isValid()).isFalse();
        runUntil(11_000);
        assertThat(losses).hasValue(1);
        assertThat(requests).hasSize(1);
    }

    @Test
    void retriesAFailedRenewalAfterADelay() {
        Lease lease = grant(TTL);
        runUntil(4_000);
        requests.get(0).fail();
        runUntil(4_000);
        assertThat(requests).hasSize(1);

        respondsImmediately = true;
        runUntil(60_000);
        assertThat(requests.get(1).sentAtMs()).isLessThan(5_000);
        assertThat(lease.isValid()).isTrue();
    }

    @Test
    void endedLeaseIsLostOnceAndIsNotRevoked() {
        Lease lease = grant(TTL);
        runUntil(4_000);
        requests.get(0).respond(false);
        assertThat(losses).hasValue(1);

        lease.onLost(losses::incrementAndGet);
        lease.close();
        runUntil(60_000);
        assertThat(losses).hasValue(2);
        assertThat(revoked).isEmpty();
        assertThat(requests).hasSize(1);
    }

    @Test
    void shortLeaseIsRenewedWhileALongOneWaits() {
        respondsImmediately = true;
        Lease longLease = grant(Duration.ofDays(3_650));
        Lease shortLease = grant(Duration.ofSeconds(1));
        runUntil(5_000);

        assertThat(shortLease.isValid()).isTrue();
        assertThat(longLease.isValid()).isTrue();
        assertThat(requests).allMatch(request -> request.ids().equals(List.of(shortLease.id())));
    }

    @Test
    void closeRevokesOnceAndAbandonDoesNot() {
        Lease closed = grant(TTL);
        Lease abandoned = grant(TTL);
        closed.close();
        assertThat(closed.closeAsync()).isCompleted();
        abandoned.abandon();
        abandoned.close();
        runUntil(60_000);

        assertThat(revoked).containsExactly(closed.id());
        assertThat(List.of(closed, abandoned)).noneMatch(Lease::isValid);
        assertThat(requests).isEmpty();
        assertThat(losses).hasValue(0);
        assertThat(tasks).isEmpty();
    }

    @Test
    void closingTheClientLosesPresentAndLaterLeases() {
        grant(TTL);
        renewer.close();
        assertThat(grant(TTL).isValid()).isFalse();

        assertThat(losses).hasValue(2);
        assertThat(tasks).isEmpty();
        assertThat(revoked).isEmpty();
    }

    private Lease grant(Duration ttl) {
        Lease lease =
                renewer.manage(LeaseId.parse("%032x".formatted(nextId++)), ttl, renewer.now(), ttl);
        lease.onLost(losses::incrementAndGet);
        return lease;
    }

    private void runUntil(long ms) {
        long end = TimeUnit.MILLISECONDS.toNanos(ms);
        while (!tasks.isEmpty() && tasks.element().at() <= end) {
            Task task = tasks.remove();
            nanos = Math.max(nanos, task.at());
            task.action().run();
        }
        nanos = end;
    }
}
