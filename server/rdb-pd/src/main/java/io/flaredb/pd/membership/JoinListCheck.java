package io.flaredb.pd.membership;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.ChannelCredentials;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Detects a data directory that belongs to another cluster than the servers in the join list. */
public final class JoinListCheck {
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(3);

    private JoinListCheck() {}

    /**
     * Checks whether most of the other servers belong to another cluster and none to this one. A
     * single misconfigured server must not prevent the others from restarting. Blocks.
     *
     * @param clusterId the data directory's cluster, or 0
     * @return the rest of a sentence that starts with "the data directory", or null
     */
    public static @Nullable String findMismatch(
            long clusterId,
            HostAndPort self,
            List<HostAndPort> join,
            ChannelCredentials credentials) {
        if (clusterId == 0) {
            return null;
        }
        List<OneShotCall<GetClusterInfoResponse>> calls =
                join.stream()
                        .filter(address -> !address.equals(self))
                        .map(address ->
                                OneShotCall.start(
                                        address,
                                        credentials,
                                        PlacementDriverGrpc.getGetClusterInfoMethod(),
                                        GetClusterInfoRequest.getDefaultInstance(),
                                        PROBE_TIMEOUT))
                        .toList();
        List<String> foreign = new ArrayList<>();
        for (OneShotCall<GetClusterInfoResponse> call : calls) {
            GetClusterInfoResponse info = call.await();
            long cluster = info == null ? 0 : info.getClusterId();
            if (cluster == clusterId) {
                return null;
            }
            if (cluster != 0) {
                foreign.add(
                        call.address() + " belongs to cluster " + Long.toUnsignedString(cluster));
            }
        }
        return foreign.size() > calls.size() / 2
                ? "belongs to cluster %s, but %s; correct --join or --data-dir"
                        .formatted(Long.toUnsignedString(clusterId), String.join(" and ", foreign))
                : null;
    }
}
