package io.flaredb.raft.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.net.HostAndPort;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.NodeManager;
import io.flaredb.shaded.jraft.util.RepeatedTimer;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.BindableService;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.UnaryOperator;
import org.assertj.core.util.introspection.FieldSupport;
import org.awaitility.core.ConditionFactory;
import org.jspecify.annotations.Nullable;

/** An in-process cluster of stores that replicate one or more regions. */
public final class TestCluster implements AutoCloseable {
    public static final RegionId REGION = new RegionId(1);
    public static final Duration DEADLINE = Duration.ofSeconds(60);

    public static final RaftTiming FAST_ELECTIONS =
            new RaftTiming(Duration.ofMillis(500), Duration.ofMillis(500));

    /** An election timeout that exceeds any pause on a loaded machine. */
    private static final Duration LONG_ELECTION_TIMEOUT = Duration.ofSeconds(20);

    public final long clusterId = ThreadLocalRandom.current().nextLong(1, Long.MAX_VALUE);
    public final Map<Long, HostAndPort> addresses = new ConcurrentHashMap<>();
    public final Map<Long, TestStore> stores = new TreeMap<>();
    private final Path dir;
    private final long snapshotAfterEntries;
    private final long sendBytesPerSecond;

    public TestCluster(Path dir, long snapshotAfterEntries) {
        this(dir, snapshotAfterEntries, 64L << 20);
    }

    public TestCluster(Path dir, long snapshotAfterEntries, long sendBytesPerSecond) {
        this.dir = dir;
        this.snapshotAfterEntries = snapshotAfterEntries;
        this.sendBytesPerSecond = sendBytesPerSecond;
    }

    /** Returns the peer on a store. In tests, the peer ID equals the store ID. */
    public static RaftPeer peer(long storeId) {
        return new RaftPeer(storeId, storeId);
    }

    public static RaftConfiguration members(long... storeIds) {
        return new RaftConfiguration(Arrays.stream(storeIds).mapToObj(TestCluster::peer).toList());
    }

    public RaftOptions options(long storeId) {
        return new RaftOptions(
                clusterId,
                storeId,
                FAST_ELECTIONS,
                snapshotAfterEntries,
                sendBytesPerSecond,
                HostRole.STORE);
    }

    public TestStore open(long storeId) {
        return open(storeId, UnaryOperator.identity());
    }

    /** Opens a store that serves a wrapper of its Raft service; see {@link RaftGates}. */
    public TestStore open(long storeId, UnaryOperator<BindableService> wrapper) {
        TestStore store =
                new TestStore(dir.resolve("store" + storeId), options(storeId), addresses, wrapper);
        stores.put(storeId, store);
        return store;
    }

    public void startAll(RegionId region, long... storeIds) {
        for (long id : storeIds) {
            if (!stores.containsKey(id)) {
                open(id);
            }
        }
        for (long id : storeIds) {
            store(id).start(region, id, members(storeIds));
        }
    }

    public TestStore store(long id) {
        TestStore store = stores.get(id);
        if (store == null) {
            throw new IllegalArgumentException("store " + id + " is down");
        }
        return store;
    }

    public void stop(long id) {
        store(id).close();
        stores.remove(id);
    }

    public JRaftGroup<Long> group(long storeId) {
        return group(storeId, REGION);
    }

    JRaftGroup<Long> group(long storeId, RegionId region) {
        JRaftGroup<Long> group = store(storeId).groups.get(region);
        if (group == null) {
            throw new IllegalArgumentException("no region " + region + " on store " + storeId);
        }
        return group;
    }

    public JRaftGroup<Long> leader() {
        return leader(REGION);
    }

    JRaftGroup<Long> leader(RegionId region) {
        return eventually().until(() -> currentLeader(region), found -> found != null);
    }

    /**
     * Waits for a leader and raises the election timeout, so that leadership changes only by
     * transfer. Otherwise a 500 ms pause, for example for garbage collection, would trigger an
     * election.
     */
    public void pinLeader() {
        eventually()
                .until(() -> {
                    setElectionTimeout(FAST_ELECTIONS.electionTimeout());
                    JRaftGroup<Long> leader = leader();
                    setElectionTimeout(LONG_ELECTION_TIMEOUT);
                    return isFollowedByAll(leader);
                });
    }

    /** Sets the election timeout of the running replicas, also for their time as candidates. */
    public void setElectionTimeout(Duration timeout) {
        int millis = (int) timeout.toMillis();
        for (Node node : replicas()) {
            node.resetElectionTimeoutMs(millis);
            FieldSupport.extraction()
                    .fieldValue("voteTimer", RepeatedTimer.class, node)
                    .reset(millis);
        }
    }

    private boolean isFollowedByAll(JRaftGroup<Long> leader) {
        return replicas().stream()
                .allMatch(node -> PeerIdCodec.of(leader.self()).equals(node.getLeaderId()));
    }

    public List<Node> replicas() {
        return NodeManager.getInstance().getNodesByGroupId(PeerIdCodec.groupId(clusterId, REGION));
    }

    /** Polls immediately and frequently, because most conditions already hold. */
    public static ConditionFactory eventually() {
        return await().atMost(DEADLINE)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(20));
    }

    private @Nullable JRaftGroup<Long> currentLeader(RegionId region) {
        @Nullable JRaftGroup<Long> best = null;
        for (TestStore store : stores.values()) {
            JRaftGroup<Long> group = store.groups.get(region);
            if (group != null
                    && group.state().role() == GroupState.Role.LEADER
                    && (best == null || group.state().term() > best.state().term())) {
                best = group;
            }
        }
        return best;
    }

    /** Writes a key, retrying until the write succeeds. */
    public void put(String key, String value) {
        put(REGION, key, value);
    }

    public void put(RegionId region, String key, String value) {
        eventually()
                .until(() -> {
                    JRaftGroup<Long> leader = currentLeader(region);
                    if (leader == null) {
                        return false;
                    }
                    try {
                        leader.propose(PutStateMachine.put(key, value)).join();
                        return true;
                    } catch (CompletionException e) {
                        if (e.getCause() instanceof RaftFailure) {
                            return false;
                        }
                        throw e;
                    }
                });
    }

    /**
     * Writes {@code count} keys, named with the prefix and a number from 0, in pipelined batches,
     * and waits for all of them. With several replicas, call {@link #pinLeader} first.
     */
    public void putMany(String prefix, int count, String value) {
        JRaftGroup<Long> leader = leader();
        List<CompletableFuture<Long>> window = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            window.add(leader.propose(PutStateMachine.put(prefix + i, value)));
            if (window.size() == 256 || i == count - 1) {
                window.forEach(CompletableFuture::join);
                window.clear();
            }
        }
    }

    /** Compacts all existing entries out of the log of every running store. */
    public void compactLogs() {
        for (int i = 0; i < 2; i++) { // JRaft compacts up to the previous snapshot
            put("compact" + i, "x");
            for (TestStore store : stores.values()) {
                awaitValue(store.id, "compact" + i, "x");
                group(store.id).snapshot().join();
            }
        }
        for (TestStore store : stores.values()) {
            eventually().until(() -> store.engine.raftLogs().log(REGION).firstIndex() > 300);
        }
    }

    public @Nullable String get(long storeId, String key) {
        return get(storeId, REGION, key);
    }

    public @Nullable String get(long storeId, RegionId region, String key) {
        Bytes value = store(storeId).engine.get(PutStateMachine.key(region, key));
        return value == null ? null : new String(value.unsafeArray(), UTF_8);
    }

    public void awaitValue(long storeId, String key, String value) {
        eventually().until(() -> value.equals(get(storeId, key)));
    }

    public List<RawEntry> contents(long storeId) {
        StorageEngine engine = store(storeId).engine;
        return engine.scan(new KeyRange(Bytes.EMPTY, Bytes.EMPTY), 1_000_000, Long.MAX_VALUE)
                .entries();
    }

    @Override
    public void close() {
        stores.values().forEach(TestStore::close);
        stores.clear();
    }
}
