package io.flaredb.pd.driver;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.rpc.version.ClusterVersion;
import java.util.List;
import java.util.Map;
import java.util.function.LongPredicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises the cluster version to the highest one that every registered store and every member
 * supports. A store that is down counts with the release that it ran last. Thread-safe.
 *
 * <p>Below {@link ClusterVersion#OLDEST}, the stores of this release do not serve, so they could
 * not replace a lost node. Only running nodes therefore keep the cluster below that version.
 *
 * <p>The decision is serialized with store registrations and member additions. An older node
 * therefore either prevents the upgrade or is rejected.
 */
public final class VersionUpgrade {
    private static final Logger LOG = LoggerFactory.getLogger(VersionUpgrade.class);

    private final MetadataStore metadata;
    private final NodeVersion own;
    private final int oldest;
    private final LongPredicate isDown;

    /**
     * Creates the upgrade of a leader.
     *
     * @param own the release of the leader
     * @param oldest the lowest cluster version at which that release serves
     * @param isDown tests whether the store with an ID has stopped sending heartbeats
     */
    VersionUpgrade(MetadataStore metadata, NodeVersion own, int oldest, LongPredicate isDown) {
        this.metadata = metadata;
        this.own = own;
        this.oldest = oldest;
        this.isDown = isDown;
    }

    /**
     * Raises the version if possible. Blocks.
     *
     * @param probeMembers returns the releases of the members that respond, by ID. It is called
     *     only if the stores support a higher version
     */
    public void attempt(Supplier<Map<Long, NodeVersion>> probeMembers) {
        ClusterState before = metadata.current();
        if (commonVersion(storesOf(before).toList()) <= before.clusterVersion()) {
            return;
        }
        Map<Long, NodeVersion> members = probeMembers.get();
        ClusterState after =
                metadata.change(state -> {
                    int version =
                            commonVersion(
                                    Stream.concat(storesOf(state), membersOf(state, members))
                                            .toList());
                    return version > state.clusterVersion()
                            ? List.of(MetadataCodec.clusterVersion(version))
                            : List.of();
                });
        if (after.clusterVersion() > before.clusterVersion()) {
            LOG.info(
                    "raised the cluster version from {} to {}; older releases can no longer join",
                    before.clusterVersion(),
                    after.clusterVersion());
        }
    }

    /** Raises the version if possible and the leader is the only member. Contacts no process. */
    void attemptAsOnlyMember() {
        var members = metadata.current().members().members();
        if (members.size() == 1) {
            attempt(() -> Map.of(members.getFirst().getId(), own));
        }
    }

    /** Raises the version for an embedded store, beside which no other store can run. */
    void attemptEmbedded() {
        new VersionUpgrade(metadata, own, oldest, _ -> true).attemptAsOnlyMember();
    }

    private record Participant(int maxVersion, boolean isRunning) {}

    private Stream<Participant> storesOf(ClusterState state) {
        return state.stores().values().stream()
                .map(store ->
                        new Participant(
                                store.status().getVersion().getMaxClusterVersion(),
                                !isDown.test(store.id())));
    }

    /** The release of a member that does not respond is unknown. */
    private static Stream<Participant> membersOf(
            ClusterState state, Map<Long, NodeVersion> responses) {
        return state.members().members().stream()
                .map(member -> {
                    NodeVersion version = responses.get(member.getId());
                    return version == null
                            ? new Participant(0, false)
                            : new Participant(version.getMaxClusterVersion(), true);
                });
    }

    private int commonVersion(List<Participant> participants) {
        return participants.stream()
                .mapToInt(each ->
                        each.isRunning() ? each.maxVersion() : Math.max(each.maxVersion(), oldest))
                .reduce(own.getMaxClusterVersion(), Math::min);
    }
}
