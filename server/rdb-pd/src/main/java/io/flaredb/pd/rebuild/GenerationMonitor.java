package io.flaredb.pd.rebuild;

import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.replication.LeaderTerm;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.recovery.GetGenerationRequest;
import io.flaredb.proto.recovery.GetGenerationResponse;
import io.flaredb.proto.recovery.StoreCheckpointGrpc;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.runtime.TickExecutor;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops a member of the placement driver (PD) when a store reports that the PD has been rebuilt.
 *
 * <p>The member asks the stores itself, so a forged request cannot stop it. It asks before it
 * serves its first request. Afterwards it asks only while it has no leader, or while it is the
 * leader and misses heartbeats. Thread-safe.
 */
public final class GenerationMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationMonitor.class);

    private static final Duration INTERVAL = Duration.ofSeconds(1);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final int STORES_AT_START = 64;
    private static final int STORES_PER_ROUND = 8;

    private final PdNode node;
    private final List<HostAndPort> join;
    private final Runnable onSuperseded;
    private final CountDownLatch closed = new CountDownLatch(1);

    /**
     * Creates a monitor.
     *
     * @param join further addresses that may belong to stores
     * @param onSuperseded must discard the member or end the process. The member is suspended when
     *     it is called
     */
    public GenerationMonitor(PdNode node, List<HostAndPort> join, Runnable onSuperseded) {
        this.node = node;
        this.join = List.copyOf(join);
        this.onSuperseded = onSuperseded;
    }

    /**
     * Calls {@link PdNode#start}, checks the generation, and starts the background thread. The
     * check comes second, because the member may know the stores only after it has replayed its
     * log.
     */
    public void startMember(String address) {
        node.setSuspended(true);
        node.start(address);
        if (!retireIfSuperseded()) {
            node.setSuspended(false);
        }
        Thread.ofPlatform().daemon().name("pd-generation").start(this::run);
    }

    /** Asks the known stores once, and returns whether that has retired the member. Blocks. */
    public boolean retireIfSuperseded() {
        return checkSuperseded(allStores(), STORES_AT_START);
    }

    private void run() {
        while (!Uninterruptibles.awaitUninterruptibly(
                closed, Duration.ofNanos(TickExecutor.untilNext(INTERVAL)))) {
            try {
                checkSuperseded(storesToAsk(), STORES_PER_ROUND);
            } catch (RuntimeException e) { // The member is closing or is being replaced.
                LOG.debug("cannot check the placement driver's generation", e);
            }
        }
    }

    private Stream<HostAndPort> storesToAsk() {
        LeaderTerm term = node.currentTerm();
        if (term != null) {
            return parse(
                    term.driver().registry().stores().stream()
                            .filter(store -> store.getState() != StoreState.STORE_STATE_UP)
                            .map(store -> store.getStore().getAddress()));
        }
        return node.info().getLeaderId() == 0 ? allStores() : Stream.empty();
    }

    private Stream<HostAndPort> allStores() {
        return Stream.concat(
                join.stream(),
                parse(node.state().stores().values().stream().map(StoreRecord::address)));
    }

    private static Stream<HostAndPort> parse(Stream<String> addresses) {
        return addresses.filter(address -> !address.isEmpty()).map(HostAndPort::parse);
    }

    /** Asks a random sample of the stores. Returns whether the member stays suspended. */
    private boolean checkSuperseded(Stream<HostAndPort> stores, int limit) {
        long memberId = node.memberId();
        if (memberId == 0) {
            return false;
        }
        List<HostAndPort> sample = new ArrayList<>(stores.distinct().toList());
        Collections.shuffle(sample);
        List<OneShotCall<GetGenerationResponse>> calls =
                sample.stream()
                        .limit(limit)
                        .map(address ->
                                node.call(
                                        address,
                                        StoreCheckpointGrpc.getGetGenerationMethod(),
                                        GetGenerationRequest.getDefaultInstance(),
                                        TIMEOUT))
                        .toList();
        for (OneShotCall<GetGenerationResponse> call : calls) {
            GetGenerationResponse store = call.await();
            if (store != null
                    && store.getClusterId() == node.clusterId()
                    && store.getGeneration() > PdGeneration.ofMember(memberId)) {
                return node.retireMember(
                        memberId,
                        () -> {
                            LOG.warn(
                                    "stopping PD member {}: the store at {} reports that the placement driver has been rebuilt",
                                    memberId,
                                    call.address());
                            onSuperseded.run();
                        });
            }
        }
        return false;
    }

    /** Stops the background thread without waiting for it. */
    @Override
    public void close() {
        closed.countDown();
    }
}
