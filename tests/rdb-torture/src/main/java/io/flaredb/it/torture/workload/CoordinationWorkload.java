package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.TortureOptions;
import io.flaredb.it.torture.verdict.ExpiryAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ProblemLog.Kind;
import io.flaredb.it.torture.verdict.WatchAudit;
import io.flaredb.it.torture.workload.AuditedWatcher.Style;
import io.grpc.ManagedChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Threads that use watches, TTLs, leases and locks. {@link #stop} stops the writers, and {@link
 * #check} completes the audits. Not thread-safe.
 */
public final class CoordinationWorkload {
    /**
     * The rate of each writer and of each lock contender, as a share of the main workload's rate.
     */
    private static final double WRITER_SHARE = 0.04;

    private static final double CONTENDER_SHARE = 0.005;
    private static final int EXPIRY_CLIENTS = 2;
    private static final int CONTENDERS = 4;
    private static final double PAUSED_HOLDERS_PER_SECOND = 0.15;
    private static final double WATCHER_STEPS_PER_SECOND = 10;

    /** The average number of steps after which the short-lived watcher is replaced. */
    private static final int SHORT_LIVED_STEPS = 30;

    /** How long keys may take to expire, and watchers to catch up, in a recovered cluster. */
    private static final Duration SETTLE_TIMEOUT = Duration.ofMinutes(1);

    /**
     * Shows how much the audits have covered.
     *
     * @param expirations the keys of the expiry audit that were seen to expire
     * @param fencedWrites the guarded writes of former holders, which were rejected
     */
    public record Coverage(
            long watchEvents,
            long resyncs,
            long expirations,
            long acquisitions,
            long fencedWrites) {}

    private final int regions;
    private final List<ManagedChannel> nodes;
    private final ProblemLog problems;
    private final OperationExecutor executor;
    private final WatchAudit watchAudit = new WatchAudit();
    private final ExpiryAudit expiryAudit;
    private final AuditedWatcher.Context context;
    private final LoadThreads writerThreads;
    private final LoadThreads watcherThreads;
    private final List<AuditedWatcher> watchers = new ArrayList<>();
    private final List<ExpiryClient> expiryClients = new ArrayList<>();
    private final LockWorkload locks;
    private final RegistrationWorkload registrations;

    // Confined to their thread until it has stopped.
    private @Nullable AuditedWatcher shortLived;
    private int shortLivedCount;

    /**
     * Starts the threads.
     *
     * @param connector creates a client that the caller must close
     * @param nodes a channel to each node. {@link #stop} closes them.
     */
    public CoordinationWorkload(
            TortureOptions options,
            List<FlareDb> clients,
            Supplier<FlareDb> connector,
            List<ManagedChannel> nodes,
            OperationStats stats,
            ProblemLog problems,
            Predicate<CorruptionException> isInjectedCorruption) {
        this.regions = options.regions();
        this.nodes = nodes;
        this.problems = problems;
        executor =
                new OperationExecutor(stats, problems, isInjectedCorruption, options.disksFail());
        expiryAudit = new ExpiryAudit(problems);
        context = new AuditedWatcher.Context(clients, executor, watchAudit, this::recordExpiry);
        writerThreads = new LoadThreads(problems);
        watcherThreads = new LoadThreads(problems);
        locks = new LockWorkload(regions, executor, problems);
        SplittableRandom random = new SplittableRandom(options.seed() + 1);
        startWatchers(random);
        startWriters(clients, options.rate() * WRITER_SHARE, random);
        startContenders(clients, connector, options.rate() * CONTENDER_SHARE, random);
        SessionWriter sessions = new SessionWriter(clients.getFirst(), executor, random.split());
        writerThreads.add("sessions", SessionWriter.STEPS_PER_SECOND, sessions::step);
        registrations =
                new RegistrationWorkload(clients.getLast(), regions, executor, random.split());
        writerThreads.add(
                "registrations", RegistrationWorkload.STEPS_PER_SECOND, registrations::step);
    }

    /** An expire event shows an early expiry more precisely than a periodic read does. */
    private void recordExpiry(WatchEvent.Change change) {
        if (change instanceof WatchEvent.Expire
                && KeyPool.initialOf(change.key()).equals(ExpiryClient.PREFIX)) {
            expiryAudit.recordExpired(change.key(), change.version(), executor.nanos());
        }
    }

    private void startWatchers(SplittableRandom random) {
        for (Style style : Style.values()) {
            String name = "watcher-" + style;
            boolean withState = style != Style.STEADY;
            AuditedWatcher watcher =
                    new AuditedWatcher(
                            context, name, style, KeyRange.ALL, withState, random.split());
            watchers.add(watcher);
            watcherThreads.add(name, WATCHER_STEPS_PER_SECOND, watcher::step);
        }
        SplittableRandom own = random.split();
        writerThreads.add("short-lived", WATCHER_STEPS_PER_SECOND, () -> shortLivedStep(own));
    }

    /** Starts watches in the middle of writes and faults, with and without initial state. */
    private void shortLivedStep(SplittableRandom random) {
        if (shortLived == null || random.nextInt(SHORT_LIVED_STEPS) == 0) {
            closeShortLived();
            shortLived =
                    new AuditedWatcher(
                            context,
                            "short-lived-watcher-" + shortLivedCount++,
                            random.nextBoolean() ? Style.STEADY : Style.RESUMING,
                            randomRange(random),
                            random.nextBoolean(),
                            random.split());
        }
        shortLived.step();
    }

    private void closeShortLived() {
        if (shortLived != null) {
            shortLived.close();
        }
    }

    /** Returns a range that starts and ends inside regions. */
    private KeyRange randomRange(RandomGenerator random) {
        int first = random.nextInt(regions);
        int last = random.nextInt(first, regions);
        return new KeyRange(
                Bytes.utf8(KeyPool.keyOf(first, random.nextBoolean() ? "e" : "f")),
                Bytes.utf8(KeyPool.keyOf(last, random.nextBoolean() ? "v" : "w")));
    }

    private void startWriters(List<FlareDb> clients, double rate, SplittableRandom random) {
        int next = 0;
        for (String prefix : AuditedWatcher.PREFIXES) {
            FlareDb db = clients.get(next++ % clients.size());
            WatchedKeyWriter writer =
                    new WatchedKeyWriter(prefix, db, regions, executor, watchAudit, random.split());
            writerThreads.add("watched-" + prefix, rate, writer::step);
        }
        for (int i = 0; i < EXPIRY_CLIENTS; i++) {
            FlareDb db = clients.get(next++ % clients.size());
            ExpiryClient client =
                    new ExpiryClient(i, db, regions, executor, expiryAudit, random.split());
            expiryClients.add(client);
            writerThreads.add("expiry-" + i, rate, client::step);
        }
    }

    private void startContenders(
            List<FlareDb> clients,
            Supplier<FlareDb> connector,
            double rate,
            SplittableRandom random) {
        for (int i = 0; i < CONTENDERS; i++) {
            FlareDb db = clients.get(i % clients.size());
            SplittableRandom own = random.split();
            writerThreads.add("contender-" + i, rate, () -> locks.step(db, own));
        }
        SplittableRandom own = random.split();
        writerThreads.add(
                "paused-holder",
                PAUSED_HOLDERS_PER_SECOND,
                () -> locks.pausedHolderStep(connector, clients.getFirst(), own));
        SplittableRandom forGrpc = random.split();
        writerThreads.add("grpc-contender", rate, () -> locks.grpcStep(nodes, forGrpc));
    }

    /** Stops all threads except those of the long-lived watchers. */
    public void stop() throws InterruptedException {
        watchers.forEach(AuditedWatcher::catchUp);
        writerThreads.stop();
        nodes.forEach(ManagedChannel::shutdownNow);
        closeShortLived();
    }

    /**
     * Waits until all keys have expired and the watchers have caught up, and reports all problems.
     *
     * @param reader a client of the cluster after the faults
     * @param recovered whether the cluster has recovered; otherwise progress is not required
     */
    public Coverage check(FlareDb reader, boolean recovered, List<WatchAudit.EarlyTrim> earlyTrims)
            throws InterruptedException {
        if (recovered) {
            writerThreads.run(
                    "final reads of expiring keys",
                    () ->
                            awaitEmpty(() -> unexpiredKeys(reader))
                                    .forEach(key ->
                                            problems.report(
                                                    Kind.NOT_EXPIRED, key + " did not expire")));
            writerThreads.run(
                    "final lock acquisitions", () -> locks.checkAvailable(reader, SETTLE_TIMEOUT));
            writerThreads.run(
                    "final reads of registered keys",
                    () ->
                            awaitEmpty(() -> registrations.missingKeys(reader))
                                    .forEach(key ->
                                            problems.report(
                                                    Kind.LOST,
                                                    key + " is registered but missing")));
            registrations.close();
            awaitEmpty(watchAudit::mismatches)
                    .forEach(mismatch -> problems.report(Kind.WATCH_MISMATCH, mismatch));
        }
        watcherThreads.stop();
        watchers.forEach(AuditedWatcher::close);
        if (!recovered) {
            watchAudit
                    .mismatches()
                    .forEach(mismatch -> problems.report(Kind.WATCH_MISMATCH, mismatch));
        }
        watchAudit
                .unexplainedResyncs(TortureOptions.WATCH_HISTORY_AGE.toNanos(), earlyTrims)
                .forEach(resync -> problems.report(Kind.WATCH_MISMATCH, resync));
        expiryAudit.check();
        return new Coverage(
                watchAudit.events(),
                watchAudit.resyncs(),
                expiryAudit.expirations(),
                locks.acquisitions(),
                locks.fencedWrites());
    }

    private List<Bytes> unexpiredKeys(FlareDb reader) {
        return Stream.concat(
                        SessionWriter.unexpiredKeys(reader).stream(),
                        expiryClients.stream()
                                .flatMap(client -> client.unexpiredKeys(reader).stream()))
                .toList();
    }

    /** Polls a list once per second until it is empty or the time is up, and returns it. */
    private <T> List<T> awaitEmpty(Supplier<List<T>> poll) {
        long deadline = executor.nanos() + SETTLE_TIMEOUT.toNanos();
        Pacer pace = new Pacer(1);
        List<T> remaining = poll.get();
        while (!remaining.isEmpty() && executor.nanos() < deadline) {
            pace.await();
            remaining = poll.get();
        }
        return remaining;
    }
}
