package io.flaredb.pd.metadata;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.tso.HighWaterMarkStore;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Persists the placement driver's metadata and publishes it as an immutable {@link ClusterState}.
 *
 * <p>Any thread may read the state. Changes are serialized, and a new state is published only after
 * it is durable. Entries use the storage engine's regular write path as writes of region 0, so the
 * metadata can later be replicated like a region.
 */
public final class MetadataStore implements HighWaterMarkStore {
    /**
     * The result of a decision.
     *
     * @param next the new state
     * @param records the entries that must be durable before {@code next} is published; may be
     *     empty
     */
    public record Change(ClusterState next, List<RawEntry> records) {}

    private final StorageEngine engine;
    private final Consumer<Throwable> onFatal;

    /**
     * Held while a change is decided and written. The lock is fair, unlike the engine's, so that a
     * stream of heartbeats cannot starve the timestamp oracle's high-water mark.
     */
    private final ReentrantLock writeLock = new ReentrantLock(true);

    /** Written only while holding the lock. */
    private volatile ClusterState state;

    /** Set after a failed write, which may still have been applied. Guarded by the lock. */
    private boolean needsReload;

    /**
     * Loads the metadata.
     *
     * @param onFatal called when corruption is detected; no further writes are possible after that
     */
    public MetadataStore(StorageEngine engine, Consumer<Throwable> onFatal) {
        this.engine = engine;
        this.onFatal = onFatal;
        this.state = MetadataCodec.load(engine);
    }

    /** Returns the latest durable state without blocking. */
    public ClusterState current() {
        return state;
    }

    /**
     * Computes a change from the current state, persists it and publishes it. The change is durable
     * when this method returns.
     *
     * @param decision computes the change, or throws to reject the request and leave the state
     *     unchanged
     * @return the new state
     * @throws PlacementDriverException.Unavailable if the write fails
     * @throws PlacementDriverException.InvalidRequest if an entry is too large
     */
    public ClusterState change(Function<ClusterState, Change> decision) {
        writeLock.lock();
        try (StorageBatch batch = engine.newBatch(RegionId.STORE)) {
            if (needsReload) {
                state = MetadataCodec.load(engine);
                needsReload = false;
            }
            Change change = decision.apply(state);
            write(batch, change.records());
            state = change.next();
            return change.next();
        } catch (WriteFailedException e) {
            needsReload = true;
            throw new PlacementDriverException.Unavailable(e);
        } catch (DataCorruptionException e) {
            onFatal.accept(e);
            throw new PlacementDriverException.Unavailable(e);
        } catch (StorageException e) {
            throw new PlacementDriverException.Unavailable(e);
        } catch (IllegalArgumentException e) { // An entry exceeds the engine's size limits.
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        } finally {
            writeLock.unlock();
        }
    }

    @Override
    public long load() {
        var stored = engine.get(MetadataCodec.TSO_HIGH_WATER_MARK);
        return stored == null
                ? 0
                : MetadataCodec.readU64(MetadataCodec.TSO_HIGH_WATER_MARK, stored);
    }

    @Override
    public void persist(long bound) {
        writeLock.lock();
        try (StorageBatch batch = engine.newBatch(RegionId.STORE)) {
            // Checked here because this method runs about once per second.
            engine.checkDirectoryNotReplaced();
            write(batch, List.of(MetadataCodec.tsoHighWaterMark(bound)));
        } catch (DataCorruptionException e) {
            onFatal.accept(e);
            throw e;
        } finally {
            writeLock.unlock();
        }
    }

    private static void write(StorageBatch batch, List<RawEntry> records) {
        batch.putAll(records);
        batch.commit();
    }
}
