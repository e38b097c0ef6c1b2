package io.flaredb.cli.command;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.address.OneShotCall;
import java.time.Duration;
import java.util.List;

/** Asks several servers at once for their cluster, without following redirects. */
public final class EndpointProbes {
    private EndpointProbes() {}

    /** Starts one call per endpoint, in the same order. */
    public static List<OneShotCall<GetClusterInfoResponse>> start(
            List<HostAndPort> endpoints, FlareDbOptions connection, Duration timeout) {
        var method = PlacementDriverGrpc.getGetClusterInfoMethod();
        var request = GetClusterInfoRequest.getDefaultInstance();
        return endpoints.stream()
                .map(each ->
                        OneShotCall.start(each, connection.credentials(), method, request, timeout))
                .toList();
    }
}
