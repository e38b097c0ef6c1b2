package io.flaredb.pd.driver;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.proto.meta.NodeVersion;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises the cluster version to the highest one that every registered store and every member
 * supports. A store that is down counts with the release that it ran last. Thread-safe.
 *
 * <p>The decision is serialized with store registrations and member additions. An older node
 * therefore either prevents the upgrade or is rejected.
 *
 * @param own the release of the leader
 */
public record VersionUpgrade(MetadataStore metadata, NodeVersion own) {
    private static final Logger LOG = LoggerFactory.getLogger(VersionUpgrade.class);

    /**
     * Raises the version if possible. Blocks.
     *
     * @param probeMembers returns the releases of the members by ID. A missing member prevents the
     *     upgrade. It is called only if the stores support a higher version
     */
    public void attempt(Supplier<Map<Long, NodeVersion>> probeMembers) {
        ClusterState before = metadata.current();
        if (commonVersion(before, Stream.empty()) <= before.clusterVersion()) {
            return;
        }
        Map<Long, NodeVersion> members = probeMembers.get();
        ClusterState after =
                metadata.change(state -> {
                    int version =
                            commonVersion(
                                    state,
                                    state.members().members().stream()
                                            .map(member ->
                                                    members.getOrDefault(
                                                            member.getId(),
                                                            NodeVersion.getDefaultInstance())));
                    return version > state.clusterVersion()
                            ? List.of(MetadataCodec.clusterVersion(version))
                            : List.of();
                });
        if (after.clusterVersion() > before.clusterVersion()) {
            LOG.info(
                    "raised the cluster version from {} to {}, because all stores and PD members support it; older releases can no longer join",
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

    private int commonVersion(ClusterState state, Stream<NodeVersion> members) {
        return Stream.concat(
                        state.stores().values().stream().map(store -> store.status().getVersion()),
                        members)
                .mapToInt(NodeVersion::getMaxClusterVersion)
                .reduce(own.getMaxClusterVersion(), Math::min);
    }
}
