package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.LogPosition;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Detects that the cluster has continued from an older state than one that a store has seen.
 * Thread-safe.
 *
 * <p>{@link StoreRegistration} rejects a store whose log position has decreased. That check fails
 * if the placement driver (PD) was rolled back together with the store. Another store's checkpoint
 * then has a position that PD has lost:
 *
 * <ul>
 *   <li>If the rolled-back store has not registered yet, PD adopts the position. It will reject
 *       that store.
 *   <li>Otherwise the history has forked. PD rejects the store with the checkpoint, because Raft
 *       would overwrite its entries, or take different entries with equal terms for the same.
 * </ul>
 *
 * <p>A checkpoint contains only committed metadata, so an unforked history never contradicts it.
 * Registrations are ordered by number, because a restored machine may have a wrong clock.
 */
final class ForkDetector {
    private final MetadataStore metadata;
    private final StoreMonitor storeMonitor;

    ForkDetector(MetadataStore metadata, StoreMonitor storeMonitor) {
        this.metadata = metadata;
        this.storeMonitor = storeMonitor;
    }

    /**
     * Compares a store's checkpoint with the metadata, and blocks while it commits the result. A
     * fork is recorded as an inconsistency of the store, which is rejected from then on.
     *
     * @param rejection creates the exception to throw from its message
     */
    void check(
            long storeId, PdCheckpoint seen, Function<String, PlacementDriverException> rejection) {
        RequestLimits.checkAtMost(
                "the number of log_positions",
                seen.getLogPositionsCount(),
                RequestLimits.MAX_STORES);
        seen.getLogPositionsMap()
                .values()
                .forEach(each -> RequestLimits.checkLogPosition(each.getPosition()));
        ClusterState after = metadata.change(state -> decide(state, storeId, seen));
        Optional<String> finding =
                Optional.ofNullable(after.stores().get(storeId)).flatMap(ForkDetector::findingOf);
        if (finding.isPresent()) {
            storeMonitor.forget(storeId); // Its cached statistics would hide the finding.
            throw rejection.apply(
                    "store %s cannot rejoin: %s"
                            .formatted(Long.toUnsignedString(storeId), finding.get()));
        }
    }

    private List<RawEntry> decide(ClusterState state, long storeId, PdCheckpoint seen) {
        StoreRecord witness = state.stores().get(storeId);
        if (witness == null
                || findingOf(witness).isPresent()
                || seen.getGeneration() != metadata.generation()) {
            return List.of();
        }
        List<RawEntry> records = new ArrayList<>();
        for (StoreRecord other : state.stores().values()) {
            LogPosition reached = seen.getLogPositionsMap().get(other.id());
            if (other.id() == storeId || reached == null || reached.getRegistration() == 0) {
                continue;
            }
            Optional<String> cause = findContradiction(other, reached);
            if (cause.isPresent()) {
                StoreStats.Builder stats = witness.stats().toBuilder();
                stats.addInconsistenciesBuilder()
                        .setDescription(
                                "its data directory may have acknowledged writes that the cluster has lost, because %s; keep the directory, and follow \"Resolve a forked history\" in docs/how-to/recover.md"
                                        .formatted(cause.get()));
                StoreRecord forked = withStats(witness, stats);
                return List.of(MetadataCodec.store(forked));
            }
            LogPosition known = other.logPosition();
            if (reached.getRegistration() == known.getRegistration()
                    && reached.getPosition() > known.getPosition()) {
                StoreRecord raised =
                        withStats(
                                other,
                                other.stats().toBuilder().setLogPosition(reached.getPosition()));

                records.add(MetadataCodec.store(raised));
            }
        }
        return List.copyOf(records);
    }

    /** Returns why a store's registrations cannot follow a position that it has reached. */
    private static Optional<String> findContradiction(StoreRecord store, LogPosition reached) {
        String id = Long.toUnsignedString(store.id());
        List<LogPosition> since =
                store.status().getRegistrationsList().stream()
                        .filter(each -> each.getRegistration() >= reached.getRegistration())
                        .toList();
        if (!since.isEmpty() && since.getFirst().getRegistration() > reached.getRegistration()) {
            return Optional.empty(); // too long ago, or before an accepted loss of data
        }
        if (since.isEmpty() || since.getFirst().getRegisteredMs() != reached.getRegisteredMs()) {
            return Optional.of(
                    "the placement driver has lost a restart of store %s, so that store or a PD member was restored from an older copy"
                            .formatted(id));
        }
        return since.size() > 1 && since.get(1).getPosition() < reached.getPosition()
                ? Optional.of("store %s was restored from an older copy".formatted(id))
                : Optional.empty();
    }

    private static Optional<String> findingOf(StoreRecord store) {
        return store.stats().getInconsistenciesList().stream()
                .filter(finding -> finding.getRegionId() == 0)
                .map(Inconsistency::getDescription)
                .findFirst();
    }

    private static StoreRecord withStats(StoreRecord store, StoreStats.Builder stats) {
        return store.with(next -> next.setStats(stats));
    }
}
