package io.flaredb.pd.init;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.node.ClusterInitGrpc;
import io.flaredb.proto.node.GetNodeInfoRequest;
import io.flaredb.proto.node.GetNodeInfoResponse;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.ChannelCredentials;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The nodes that one node finds by following the {@code --join} lists. Not thread-safe.
 *
 * <p>The <i>creator</i> is the node with the lowest address among those to which the lists of all
 * nodes lead. Two surveys that have a node in common therefore choose the same creator, even if the
 * lists differ.
 */
final class NodeSurvey {
    private static final Duration TIMEOUT = Duration.ofSeconds(3);
    private static final int MAX_ADDRESSES = 256;

    /** A node appears under each of its addresses. */
    private final Map<String, GetNodeInfoResponse> responses = new LinkedHashMap<>();

    private final Map<String, String> failures = new LinkedHashMap<>();

    private NodeSurvey() {}

    /**
     * Contacts all nodes, also at their advertised addresses. Stops at a node that has a cluster.
     */
    static NodeSurvey startingAt(GetNodeInfoResponse self, ChannelCredentials credentials) {
        NodeSurvey survey = new NodeSurvey();
        survey.responses.put(self.getAddress(), self);
        List<String> next = survey.uncontacted();
        while (survey.initializedNode() == null && !next.isEmpty()) {
            survey.contact(next, credentials);
            next = survey.uncontacted();
        }
        return survey;
    }

    private List<String> uncontacted() {
        return responses.values().stream()
                .flatMap(node ->
                        Stream.concat(Stream.of(node.getAddress()), node.getJoinList().stream()))
                .filter(address ->
                        !responses.containsKey(address) && !failures.containsKey(address))
                .distinct()
                .toList();
    }

    private void contact(List<String> addresses, ChannelCredentials credentials) {
        if (responses.size() + failures.size() + addresses.size() > MAX_ADDRESSES) {
            throw inconsistent(
                    "the --join lists have more than "
                            + MAX_ADDRESSES
                            + " addresses; list only the initial nodes");
        }
        Map<String, OneShotCall<GetNodeInfoResponse>> calls = new LinkedHashMap<>();
        for (String address : addresses) {
            calls.put(
                    address,
                    OneShotCall.start(
                            HostAndPort.parseReachable(address),
                            credentials,
                            ClusterInitGrpc.getGetNodeInfoMethod(),
                            GetNodeInfoRequest.getDefaultInstance(),
                            TIMEOUT));
        }
        calls.forEach((address, call) -> {
            GetNodeInfoResponse response = call.await();
            if (response != null) {
                responses.put(address, response);
            } else if (call.status().getCode() == Status.Code.UNIMPLEMENTED) {
                failures.put(address, "the server is still starting, or is not a node");
            } else {
                failures.put(address, call.describeFailure());
            }
        });
    }

    /** Returns a node that belongs to a cluster, or null if none has responded. */
    @Nullable GetNodeInfoResponse initializedNode() {
        return responses.values().stream()
                .filter(node -> node.getClusterId() != 0)
                .findFirst()
                .orElse(null);
    }

    /** Returns each node once, ordered by advertised address. */
    List<GetNodeInfoResponse> nodes() {
        return responses.values().stream()
                .distinct()
                .sorted(Comparator.comparing(GetNodeInfoResponse::getAddress))
                .toList();
    }

    /**
     * Returns the only node that may create the cluster.
     *
     * @throws StatusRuntimeException if a node has not responded, because it may belong to a
     *     cluster; or if the addresses are inconsistent
     */
    GetNodeInfoResponse creator() {
        requireComplete();
        List<GetNodeInfoResponse> candidates = new ArrayList<>(nodes());
        nodes().forEach(node -> candidates.retainAll(reachableFrom(node)));
        if (candidates.isEmpty()) {
            throw inconsistent(
                    "the --join lists divide the nodes "
                            + addresses()
                            + " into separate groups; give all nodes the same list");
        }
        return candidates.getFirst();
    }

    /** Returns the advertised addresses, separated by commas. */
    String addresses() {
        return nodes().stream()
                .map(GetNodeInfoResponse::getAddress)
                .collect(Collectors.joining(","));
    }

    private void requireComplete() {
        responses.forEach((address, node) -> {
            String failure = failures.get(node.getAddress());
            if (failure != null) {
                throw inconsistent(
                        "the node at %s cannot be reached at its advertised address %s: %s; correct its --advertise-addr"
                                .formatted(address, node.getAddress(), failure));
            }
            if (at(node.getAddress()).getNodeId() != node.getNodeId()) {
                throw inconsistent(
                        "the node at %s advertises %s, but another node responds there; correct its --advertise-addr"
                                .formatted(address, node.getAddress()));
            }
        });
        if (!failures.isEmpty()) {
            List<String> silent = new ArrayList<>();
            failures.forEach((address, failure) -> silent.add(address + " (" + failure + ")"));
            String rule = "every node in --join must be running, but these do not respond: ";
            throw Status.ABORTED
                    .withDescription(rule + String.join(", ", silent))
                    .asRuntimeException();
        }
    }

    private Set<GetNodeInfoResponse> reachableFrom(GetNodeInfoResponse start) {
        Set<GetNodeInfoResponse> reached = new HashSet<>();
        Deque<GetNodeInfoResponse> pending = new ArrayDeque<>(List.of(start));
        while (!pending.isEmpty()) {
            GetNodeInfoResponse node = pending.remove();
            if (reached.add(node)) {
                node.getJoinList().forEach(address -> pending.add(at(address)));
            }
        }
        return reached;
    }

    private GetNodeInfoResponse at(String address) {
        return Objects.requireNonNull(responses.get(address));
    }

    private static StatusRuntimeException inconsistent(String description) {
        return Status.FAILED_PRECONDITION.withDescription(description).asRuntimeException();
    }
}
