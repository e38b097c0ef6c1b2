package io.flaredb.server;

import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.rpc.RpcServer;
import io.flaredb.server.placement.GrpcPdClient;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.rpc.KvService;
import io.flaredb.server.rpc.RegionService;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A store that serves over gRPC and is a member of a placement driver's cluster. Thread-safe. */
public final class StoreServer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(StoreServer.class);

    /** A wait this short is told to nobody: things that start together find each other. */
    private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(5);

    private static final long JOIN_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** Longer than it ever takes to apply what is left of a log. */
    private static final long APPLYING_NANOS = TimeUnit.MINUTES.toNanos(5);

    private static final long READY_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    private final StoreNode node;
    private final KvService keys;
    private final RpcServer server;
    private final GrpcPdClient placement;

    private StoreServer(StoreNode node, KvService keys, RpcServer server, GrpcPdClient placement) {
        this.node = node;
        this.keys = keys;
        this.server = server;
        this.placement = placement;
    }

    /**
     * Opens the data folder, listens, and joins the cluster; returns once clients are served.
     *
     * @param listen port 0 takes any free port
     * @param placementDriver waited for as long as {@link StoreOptions#joinTimeout()} says
     * @param onFatal as for {@link StoreNode#open}
     * @throws io.flaredb.storage.StorageException if the folder is in use, not a store's, or
     *     corrupt
     * @throws io.flaredb.rpc.CannotListenException if the address is taken
     * @throws PdException if the placement driver refuses the store or does not answer
     * @throws CancellationException if this thread is interrupted while the store joins, whose flag
     *     is cleared as {@link InterruptedException} does it
     */
    public static StoreServer start(
            Path dataDir,
            HostAndPort listen,
            HostAndPort placementDriver,
            StoreOptions options,
            Consumer<Throwable> onFatal) {
        AtomicBoolean failed = new AtomicBoolean();
        Consumer<Throwable> noted =
                failure -> {
                    onFatal.accept(failure); // first: who looks after this one must find it
                    failed.set(true);
                };
        StoreNode node = StoreNode.open(dataDir, options, noted);
        GrpcPdClient placement =
                new GrpcPdClient(placementDriver, options.environment().channelCredentials());
        EventLoops loops = new EventLoops();
        KvService keys =
                new KvService(node.handler(), options.readLimits().maxUnsentBytes(), loops);
        RpcServer server;
        try {
            // Listening comes before joining: the real port is what gets registered. Until then
            // the node has no regions to answer for.
            server =
                    RpcServer.start(
                            listen,
                            options.environment().serverCredentials(),
                            List.of(keys),
                            StoreNode.STOP_GRACE,
                            loops);
        } catch (RuntimeException e) {
            placement.close();
            node.close();
            throw e;
        }
        StoreServer started = new StoreServer(node, keys, server, placement);
        try {
            started.join(dataDir, options);
            server.add(node.replication());
            server.add(new RegionService(node.router(), node.confChanges()));
            node.start();
            // Leaders learn of a new address with their next heartbeat.
            Duration leaderless =
                    options.electionTimeout().multipliedBy(3).plus(options.heartbeatInterval());
            if (started.awaitAllMissed(failed, leaderless)) {
                server.becomeReady();
            }
            return started;
        } catch (RuntimeException e) {
            started.close();
            throw e;
        }
    }

    private void join(Path dataDir, StoreOptions options) {
        long startNanos = System.nanoTime();
        long deadlineNanos = startNanos + options.joinTimeout().toNanos();
        String told = "";
        while (true) {
            String waitingFor;
            String why = "";
            try {
                int missing = node.join(placement, server.address().toString());
                if (missing == 0) {
                    return;
                }
                waitingFor =
                        missing
                                + (missing == 1 ? " more store" : " more stores")
                                + " to begin the cluster with";
                // However long it takes: the placement driver is there, and so is this store.
                deadlineNanos = System.nanoTime() + options.joinTimeout().toNanos();
            } catch (PdException e) {
                if (!e.isRetryable()) {
                    throw e.isRejection() ? e.withPrefix("data folder " + dataDir) : e;
                }
                if (System.nanoTime() - deadlineNanos >= 0) {
                    throw e;
                }
                waitingFor = "the placement driver";
                why = ": " + e.getMessage(); // its words may differ each time
            }
            boolean worthTelling = System.nanoTime() - startNanos >= PATIENCE_NANOS;
            if (worthTelling && !waitingFor.equals(told)) {
                log.warn("waiting for {}{}", waitingFor, why);
                told = waitingFor;
            }
            LockSupport.parkNanos(JOIN_RETRY_NANOS);
            if (Thread.interrupted()) {
                throw new CancellationException("interrupted while waiting for " + waitingFor);
            }
        }
    }

    /**
     * Waits until each replica has all that was committed while the server was away: only then can
     * its region do without another one.
     *
     * @param leaderless how long to wait for regions of which none has a leader: a majority may be
     *     down for long, and then it is better to say that the server runs than to say nothing
     * @return false: the server is not ready, since it has failed or is told to end
     */
    private boolean awaitAllMissed(AtomicBoolean failed, Duration leaderless) {
        List<RegionPeer> missing = new ArrayList<>(node.regions());
        long startNanos = System.nanoTime();
        long ledNanos = startNanos; // when one of them had a leader last
        boolean told = false;
        while (!failed.get() && !Thread.currentThread().isInterrupted()) {
            missing.retainAll(node.regions()); // one may have been removed meanwhile
            missing.removeIf(StoreServer::hasAllCommitted);
            long nowNanos = System.nanoTime();
            boolean mayApplyLogs = nowNanos - startNanos < APPLYING_NANOS;
            if (missing.stream()
                    .anyMatch(region ->
                            region.state().leader() != null || (mayApplyLogs && isAlone(region)))) {
                ledNanos = nowNanos;
            } else if (missing.isEmpty() || nowNanos - ledNanos >= leaderless.toNanos()) {
                return true;
            }
            if (!told && nowNanos - startNanos >= PATIENCE_NANOS) {
                log.warn(
                        "waiting for what these regions have missed: {}",
                        missing.stream().map(region -> region.id().toString()).toList());
                told = true;
            }
            LockSupport.parkNanos(READY_CHECK_NANOS);
        }
        return false;
    }

    /** Such a replica leads as soon as it has applied its log. */
    private static boolean isAlone(RegionPeer region) {
        return region.descriptor().getPeersCount() == 1;
    }

    private static boolean hasAllCommitted(RegionPeer region) {
        try {
            if (region.state().leader() == null) {
                return false;
            }
            region.awaitCatchUp().get();
            return true;
        } catch (ExecutionException | RegionException e) { // not yet, or nobody leads just now
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /** Where clients are served, with the real port. */
    public HostAndPort address() {
        return server.address();
    }

    /** The store behind this server. */
    public StoreNode node() {
        return node;
    }

    /**
     * Stops: takes no new writes, hands leadership over, takes no new calls, answers what was
     * accepted, makes accepted writes durable, closes the data folder. Writes, reads and calls are
     * each waited for 10 s at most.
     */
    @Override
    public void close() {
        node.drain(); // while clients are still told who leads then
        server.stopAccepting();
        keys.shutdownStreams();
        node.close();
        server.close();
        placement.close();
    }
}
