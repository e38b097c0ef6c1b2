package io.flaredb.examples.spring;

import io.flaredb.client.CasBatchResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.typed.TypedEntry;
import io.flaredb.client.typed.TypedKv;
import io.flaredb.spring.FlareDbLockRegistry;
import jakarta.annotation.PreDestroy;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.boot.context.event.ApplicationReadyEvent;
import org.springframework.context.event.EventListener;
import org.springframework.stereotype.Component;

/**
 * Writes a report every second on the instance that holds a lock. The other instances stand by. A
 * lock belongs to a thread, so the writer has its own.
 */
@Component
class ReportWriter {
    private static final Logger LOG = LoggerFactory.getLogger(ReportWriter.class);

    private final FlareDb db;
    private final FlareDbLock lock;
    private final TypedKv<Long> visits;
    private final TypedKv<String> reports;
    private final Thread thread = new Thread(this::run, "report-writer");
    private final CountDownLatch stopped = new CountDownLatch(1);

    ReportWriter(
            FlareDb db, FlareDbLockRegistry locks, TypedKv<Long> visits, TypedKv<String> reports) {
        this.db = db;
        this.lock = locks.obtain("report");
        this.visits = visits;
        this.reports = reports;
    }

    @EventListener(ApplicationReadyEvent.class)
    void start() {
        thread.start();
    }

    /** Releases the lock before Spring closes the client, so another instance gets it at once. */
    @PreDestroy
    void stop() throws InterruptedException {
        stopped.countDown();
        thread.interrupt();
        thread.join();
    }

    private void run() {
        LOG.info("waiting for the lock");
        try {
            do {
                try {
                    lockAndWrite();
                } catch (UnavailableException e) {
                    LOG.warn("{}. Is FlareDB running? Check flaredb.endpoints.", e.getMessage());
                } catch (RuntimeException e) { // an outage or a lost lock must not end the thread
                    LOG.warn("stopped writing reports: {}", e.toString());
                }
            } while (!stopped.await(1, TimeUnit.SECONDS));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // the application is shutting down
        }
    }

    private void lockAndWrite() throws InterruptedException {
        // Unlike lock(), tryLock() reports an outage.
        if (lock.tryLock(5, TimeUnit.SECONDS)) {
            try {
                LOG.info("acquired the lock with token {}", lock.token());
                do {
                    write();
                } while (!stopped.await(1, TimeUnit.SECONDS) && lock.isHeldByCurrentThread());
            } finally {
                lock.unlock(); // throws if the lock was lost
            }
        }
    }

    private void write() {
        long total = visits.get("total").map(TypedEntry::value).orElse(0L);
        String report = "visits: " + total + ", written with token " + lock.token();
        // The guard keeps a paused instance from overwriting its successor's report.
        var batch = List.of(lock.guard(), reports.putOperation("latest", report));
        if (db.cas().batch(batch) instanceof CasBatchResult.Conflict) {
            throw new IllegalStateException(lock + " was lost");
        }
    }
}
