package io.flaredb.pd;

import io.flaredb.kv.command.Command;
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
 * The placement driver's state: an immutable value that any thread reads, changed by one thread at
 * a time, which writes the records first and publishes the new value once they are durable.
 *
 * <p>Records go through the engine's one write path as commands of region 0, so that replicating
 * them later is replicating a region.
 */
final class MetadataStore implements HighWaterMarkStore {
    /**
     * What a decision comes to.
     *
     * @param records what of {@code next} must be durable before it is published; may be empty
     */
    record Change(ClusterState next, List<RawEntry> records) {}

    private final StorageEngine engine;
    private final Consumer<Throwable> onFatal;

    /**
     * Held while a change is decided and written. Fair, since the engine's own is not: a stream of
     * heartbeats must not keep the timestamp bound waiting.
     */
    private final ReentrantLock writes = new ReentrantLock(true);

    /** Written by the holder of the lock. */
    private volatile ClusterState state;

    /** A failed write may show up later, so the records must be read again. Guarded by the lock. */
    private boolean uncertain;

    /**
     * @param onFatal told of a folder that is found damaged: there is no writing to it any more
     */
    MetadataStore(StorageEngine engine, Consumer<Throwable> onFatal) {
        this.engine = engine;
        this.onFatal = onFatal;
        this.state = MetadataCodec.load(engine);
    }

    /** What is durable now, never waiting for a write. */
    ClusterState current() {
        return state;
    }

    /**
     * Decides a change on the current state, writes it and publishes it. Durable when it returns.
     *
     * @param decision may throw to refuse; then nothing changes
     * @return the state with the change
     * @throws PlacementDriverException.Unavailable if it could not be written
     * @throws PlacementDriverException.InvalidRequest if a record is too long
     */
    ClusterState change(Function<ClusterState, Change> decision) {
        writes.lock();
        try (StorageBatch batch = engine.newBatch()) {
            if (uncertain) {
                state = MetadataCodec.load(engine);
                uncertain = false;
            }
            Change change = decision.apply(state);
            write(batch, change.records());
            state = change.next();
            return change.next();
        } catch (WriteFailedException e) {
            uncertain = true;
            throw new PlacementDriverException.Unavailable(e);
        } catch (DataCorruptionException e) {
            onFatal.accept(e);
            throw new PlacementDriverException.Unavailable(e);
        } catch (StorageException e) {
            throw new PlacementDriverException.Unavailable(e);
        } catch (IllegalArgumentException e) { // a record over the engine's size limits
            throw new PlacementDriverException.InvalidRequest(String.valueOf(e.getMessage()));
        } finally {
            writes.unlock();
        }
    }

    @Override
    public long load() {
        var stored = engine.get(MetadataCodec.TSO_BOUND);
        return stored == null ? 0 : MetadataCodec.readU64(MetadataCodec.TSO_BOUND, stored);
    }

    @Override
    public void persist(long bound) {
        writes.lock();
        try (StorageBatch batch = engine.newBatch()) {
            engine.checkFolder(); // here, since this comes around every second
            write(batch, List.of(MetadataCodec.tsoBound(bound)));
        } catch (DataCorruptionException e) {
            onFatal.accept(e);
            throw e;
        } finally {
            writes.unlock();
        }
    }

    private void write(StorageBatch batch, List<RawEntry> records) {
        if (!records.isEmpty()) {
            batch.apply(
                    RegionId.STORE,
                    engine.appliedIndex(RegionId.STORE) + 1,
                    new Command.RawPutAll(records));
            batch.commit();
        }
    }
}
