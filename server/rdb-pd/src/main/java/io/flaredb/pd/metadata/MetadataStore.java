package io.flaredb.pd.metadata;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.tso.HighWaterMarkStore;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.storage.RawEntry;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * The leader's view of the placement driver's metadata during one term, published as an immutable
 * {@link ClusterState}.
 *
 * <p>Any thread may read the state. Changes are serialized, and a new state is published only after
 * it is committed. A change with an unknown outcome ends the term, so no later decision can be
 * based on a state that lacks it.
 */
public final class MetadataStore implements HighWaterMarkStore {

    private final MetadataLog log;
    private final List<AdmittedSplit> inheritedSplits;

    /** Held while a change is decided and committed. */
    private final ReentrantLock writeLock = new ReentrantLock(true);

    /** Written only while holding the lock. */
    private volatile ClusterState state;

    private volatile long highWaterMark;
    private volatile List<EventRecord> events;

    /**
     * Creates the view of a term.
     *
     * @param committed the result of all entries that were proposed before the term began
     */
    public MetadataStore(MetadataLog log, MetadataCodec.StateBuilder committed) {
        this.log = log;
        this.inheritedSplits = committed.admittedSplits();
        this.state = committed.build();
        this.events = committed.events();
        this.highWaterMark = committed.tsoHighWaterMark();
    }

    /** Returns the latest committed state without blocking. */
    public ClusterState current() {
        return state;
    }

    /**
     * Computes a change from the current state, commits it and publishes it. The change is durable
     * on a quorum when this method returns.
     *
     * @param decision returns the entries to commit, which may be none, or throws to reject the
     *     request and leave the state unchanged
     * @return the new state
     * @throws PlacementDriverException.NotLeader if the term has ended; nothing was written
     * @throws PlacementDriverException.Unavailable if the write fails
     * @throws PlacementDriverException.InvalidRequest if an entry is too large
     */
    public ClusterState change(Function<ClusterState, List<RawEntry>> decision) {
        writeLock.lock();
        try {
            log.checkOpen();
            List<RawEntry> records = decision.apply(state);
            ClusterState next = state.after(records);
            if (!records.isEmpty()) {
                log.commit(records);
            }
            state = next;
            return next;
        } finally {
            writeLock.unlock();
        }
    }

    /** Like {@link #change}, for the cluster's settings. */
    public void changeConfig(Function<ClusterState, ClusterConfig.Builder> decision) {
        change(current -> List.of(MetadataCodec.config(decision.apply(current).build())));
    }

    /** Returns the latest committed users and roles without blocking. */
    public AccessPolicy policy() {
        return state.policy().policy();
    }

    /** Like {@link #change}, for the users and roles. Returns the new policy. */
    public AccessPolicy changePolicy(UnaryOperator<PolicyState> decision) {
        ClusterState after =
                change(current -> {
                    PolicyState next = decision.apply(current.policy());
                    return next.equals(current.policy())
                            ? List.of()
                            : List.of(MetadataCodec.accessPolicy(next));
                });
        return after.policy().policy();
    }

    /** Returns the splits that earlier leaders have admitted, oldest first. */
    public List<AdmittedSplit> inheritedSplits() {
        return inheritedSplits;
    }

    /** Returns the latest committed events without blocking. */
    public List<EventRecord> events() {
        return events;
    }

    /**
     * Commits the list of events if it has changed. Does not delay other changes, so only one
     * thread may call it.
     */
    public void persistEvents(List<EventRecord> next) {
        if (!next.equals(events)) {
            log.commit(List.of(MetadataCodec.events(next)));
            events = next;
        }
    }

    /** Returns the generation of this placement driver; see {@link PdGeneration}. */
    public long generation() {
        return PdGeneration.ofMember(state.members().nextId() - 1);
    }

    /** Returns the committed metadata that the stores keep for a rebuild. Never blocks. */
    public PdCheckpoint checkpoint() {
        ClusterState current = state;
        PdCheckpoint.Builder checkpoint =
                PdCheckpoint.newBuilder()
                        .setGeneration(generation())
                        .setTimestampBound(
                                UnsignedLongs.max(highWaterMark, current.recovery().versionBase()))
                        .setNextStoreId(current.nextStoreId())
                        .setNextPeerId(current.nextPeerId())
                        .setConfig(current.config())
                        .setClusterVersion(current.clusterVersion())
                        .addAllLostStoreIds(current.recovery().lostStoreIds());
        for (StoreRecord store : current.stores().values()) {
            checkpoint
                    .putLogPositions(store.id(), store.logPosition())
                    .addStoresBuilder()
                    .setStore(store.status().getStore())
                    .setReplacedBy(store.replacedBy())
                    .setLifecycle(store.lifecycle())
                    .setVersion(store.status().getVersion());
        }
        return checkpoint.build();
    }

    @Override
    public long load() {
        return highWaterMark;
    }

    /** Does not wait for other changes, because none of them writes the high-water mark. */
    @Override
    public void persist(long bound) {
        log.commit(List.of(MetadataCodec.tsoHighWaterMark(bound)));
        highWaterMark = bound;
    }
}
