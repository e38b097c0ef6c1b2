package io.flaredb.pd.metadata;

import com.google.common.primitives.UnsignedLongs;
import io.flaredb.net.connect.PdGeneration;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.tso.HighWaterMarkStore;
import io.flaredb.proto.auth.AccessPolicy;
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
    /**
     * The result of a decision.
     *
     * @param next the new state
     * @param records the entries that must be committed before {@code next} is published; may be
     *     empty. An entry with an empty value deletes its key
     */
    public record Change(ClusterState next, List<RawEntry> records) {}

    private final MetadataLog log;
    private final List<AdmittedSplit> inheritedSplits;

    /** Held while a change is decided and committed. */
    private final ReentrantLock writeLock = new ReentrantLock(true);

    /** Written only while holding the lock. */
    private volatile ClusterState state;

    /** Written only while holding the lock. */
    private volatile PolicyState policy;

    /** Written only while holding the lock. */
    private volatile long lastBackupMillis;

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
        this.policy = committed.policy();
        this.events = committed.events();
        this.lastBackupMillis = committed.lastBackupMillis();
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
     * @param decision computes the change, or throws to reject the request and leave the state
     *     unchanged
     * @return the new state
     * @throws PlacementDriverException.NotLeader if the term has ended; nothing was written
     * @throws PlacementDriverException.Unavailable if the write fails
     * @throws PlacementDriverException.InvalidRequest if an entry is too large
     */
    public ClusterState change(Function<ClusterState, Change> decision) {
        writeLock.lock();
        try {
            log.checkOpen();
            Change change = decision.apply(state);
            if (!change.records().isEmpty()) {
                log.commit(change.records());
            }
            state = change.next();
            return change.next();
        } finally {
            writeLock.unlock();
        }
    }

    /** Returns the latest committed users and roles without blocking. */
    public AccessPolicy policy() {
        return policy.policy();
    }

    /** Like {@link #change}, for the users and roles. Returns the new policy. */
    public AccessPolicy changePolicy(UnaryOperator<PolicyState> decision) {
        writeLock.lock();
        try {
            log.checkOpen();
            PolicyState next = decision.apply(policy);
            if (!next.equals(policy)) {
                log.commit(List.of(MetadataCodec.accessPolicy(next)));
                policy = next;
            }
            return next.policy();
        } finally {
            writeLock.unlock();
        }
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

    /** Returns when the last backup was completed, in milliseconds since 1970, or 0. */
    public long lastBackupMillis() {
        return lastBackupMillis;
    }

    /**
     * Commits the time of a backup. It may decrease, so that a wrong clock has no lasting effect.
     */
    public void persistLastBackup(long millis) {
        writeLock.lock();
        try {
            log.commit(List.of(MetadataCodec.lastBackup(millis)));
            lastBackupMillis = millis;
        } finally {
            writeLock.unlock();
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
                    .setStore(store.descriptor())
                    .setReplacedBy(store.replacedBy())
                    .setLifecycle(store.lifecycle())
                    .setVersion(store.version());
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
