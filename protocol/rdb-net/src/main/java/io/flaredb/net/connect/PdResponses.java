package io.flaredb.net.connect;

import io.flaredb.net.connect.PdLocator.Server;
import io.flaredb.net.connect.PdLocator.Transport;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Collects the responses to one search of {@link PdLocator}, decides which cluster they indicate,
 * and explains a failed search. Not thread-safe.
 */
final class PdResponses {
    /** Bounds a search in which every response names further members. */
    private static final int MAX_ASKED = 3 * PdLocator.MAX_ADDRESSES;

    private final List<String> endpoints;
    private final Transport transport;
    private final Set<String> asked = new LinkedHashSet<>();
    private final Map<String, GetClusterInfoResponse> infos = new LinkedHashMap<>();
    private final Map<String, Throwable> failures = new HashMap<>();

    PdResponses(List<String> endpoints, Transport transport) {
        this.endpoints = endpoints;
        this.transport = transport;
    }

    PdResponses copy() {
        PdResponses copy = new PdResponses(endpoints, transport);
        copy.asked.addAll(asked);
        copy.infos.putAll(infos);
        copy.failures.putAll(failures);
        return copy;
    }

    /** Returns the addresses that have not been asked yet, and expects their responses. */
    List<String> expect(Collection<String> addresses) {
        List<String> added = new ArrayList<>();
        for (String address : addresses) {
            if (asked.size() < MAX_ASKED && asked.add(address)) {
                added.add(address);
            }
        }
        return added;
    }

    void add(String address, GetClusterInfoResponse info) {
        infos.put(address, info);
    }

    void add(String address, Throwable failure) {
        failures.put(address, failure);
    }

    boolean isComplete() {
        return infos.size() + failures.size() == asked.size();
    }

    /** Returns whether any server that belongs to a cluster has responded. */
    boolean hasCluster() {
        return infos.values().stream().anyMatch(info -> info.getClusterId() != 0);
    }

    List<Server> serversOf(long clusterId) {
        return infos.entrySet().stream()
                .filter(entry -> entry.getValue().getClusterId() == clusterId)
                .map(entry -> new Server(entry.getKey(), entry.getValue()))
                .toList();
    }

    /**
     * Chooses the cluster for a caller that is not bound to one.
     *
     * @param previous the earlier choice, which is kept while a server confirms it; or 0
     * @param isLast whether to decide without a majority of the endpoints
     * @return 0 if more responses are needed, or if the endpoints are evenly divided
     */
    long chooseCluster(long previous, boolean isLast) {
        if (previous != 0 && !serversOf(previous).isEmpty()) {
            return previous;
        }
        Map<Long, Integer> votes = new HashMap<>();
        for (String endpoint : endpoints) {
            long cluster = clusterOf(endpoint);
            if (cluster != 0) {
                votes.merge(cluster, 1, Integer::sum);
            }
        }
        int most = votes.values().stream().max(Integer::compare).orElse(0);
        votes.values().removeIf(count -> count < most);
        return votes.size() == 1 && (isLast || most > endpoints.size() / 2)
                ? votes.keySet().iterator().next()
                : 0;
    }

    /** Returns an endpoint's cluster according to itself or, if it is a member, to another. */
    private long clusterOf(String endpoint) {
        GetClusterInfoResponse own = infos.get(endpoint);
        if (own != null) {
            return own.getClusterId();
        }
        for (GetClusterInfoResponse info : infos.values()) {
            if (info.getMembersList().stream()
                    .map(PdMember::getAddress)
                    .anyMatch(endpoint::equals)) {
                return info.getClusterId();
            }
        }
        return 0;
    }

    /** Returns the failure that shows that the servers deny the caller, or null. */
    @Nullable Throwable denial() {
        return infos.isEmpty()
                ? transport.denial(
                        asked.stream().filter(failures::containsKey).map(failures::get).toList(),
                        asked.size())
                : null;
    }

    /**
     * Explains why no leader was found. The failure is permanent only if it is a denial, or if that
     * of every server is permanent.
     *
     * @param clusterId the right cluster, or 0 if none was chosen
     */
    Throwable explain(long clusterId) {
        Throwable denial = denial();
        if (denial != null) {
            return denial;
        }
        if (clusterId == 0 && hasCluster()) {
            return transport.failure(
                    "the endpoints belong to different clusters: "
                            + asked.stream()
                                    .filter(address -> clusterOf(address) != 0)
                                    .map(address ->
                                            address
                                                    + " to cluster "
                                                    + Long.toUnsignedString(clusterOf(address)))
                                    .collect(Collectors.joining(", "))
                            + "; list the nodes of one cluster only",
                    !isComplete());
        }
        List<Throwable> all = asked.stream().map(address -> failure(address, clusterId)).toList();
        if (all.size() == 1) {
            return all.get(0);
        }
        if (infos.size() == asked.size() && !hasCluster()) {
            return uninitialized(String.join(",", asked), clusterId);
        }
        return transport.failure(
                "found no leader of the placement driver: "
                        + all.stream()
                                .map(failure ->
                                        String.valueOf(failure.getMessage())
                                                .replaceFirst("^placement driver at ", ""))
                                .collect(Collectors.joining("; ")),
                all.stream().anyMatch(transport::isRetryable));
    }

    private Throwable failure(String address, long clusterId) {
        GetClusterInfoResponse info = infos.get(address);
        if (info == null) {
            Throwable failure = failures.get(address);
            return failure == null ? transport.noResponse(address) : failure;
        }
        if (info.getClusterId() == 0) {
            return uninitialized(address, clusterId);
        }
        if (info.getClusterId() != clusterId) {
            return transport.otherCluster(address, info.getClusterId(), clusterId);
        }
        String state =
                info.getMembersList().stream()
                        .filter(member -> member.getId() == info.getLeaderId())
                        .map(member -> " reports that the leader is " + member.getAddress())
                        .findFirst()
                        .orElse(" knows no leader");
        return transport.failure("placement driver at " + address + state, true);
    }

    private Throwable uninitialized(String address, long clusterId) {
        boolean clusterExists =
                clusterId != 0
                        || hasCluster()
                        || infos.values().stream().anyMatch(info -> info.getStoreClusterId() != 0);
        return transport.failure(
                "placement driver at "
                        + address
                        + (clusterExists
                                ? " has no data of the existing cluster; start the PD members with their data directories, or run 'flaredb recover pd' if a majority of them is lost"
                                : " belongs to no cluster yet; run flaredb init to create one, or 'flaredb recover pd' if an existing cluster has lost its PD data"),
                true);
    }
}
