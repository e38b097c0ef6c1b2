package io.flaredb.pd.membership;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.ProbeMemberRequest;
import io.flaredb.proto.pd.ProbeMemberResponse;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.Status;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Asks other processes which member they run. Each probe also announces this member's address. */
final class MemberProber {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final int MAX_ADDRESS_LENGTH = 260;

    private final PdNode node;

    MemberProber(PdNode node) {
        this.node = node;
    }

    /** Starts a probe of a valid "host:port". */
    OneShotCall<ProbeMemberResponse> start(String address) {
        GetClusterInfoResponse self = node.info();
        ProbeMemberRequest.Builder request =
                ProbeMemberRequest.newBuilder().setClusterId(self.getClusterId());
        if (self.hasResponder()) {
            request.setSender(self.getResponder());
        }
        return node.call(
                HostAndPort.parse(address),
                PdMembershipGrpc.getProbeMemberMethod(),
                request.build(),
                TIMEOUT);
    }

    /** Probes the addresses in parallel, and returns the responses that arrive. */
    List<ProbeMemberResponse> probeAll(Collection<String> addresses) {
        return addresses.stream().map(this::start).toList().stream()
                .map(OneShotCall::await)
                .filter(Objects::nonNull)
                .toList();
    }

    /** Returns whether a member of this cluster responds at the address. */
    boolean respondsAt(long memberId, String address) {
        return !address.isEmpty() && isMember(start(address).await(), memberId);
    }

    boolean isMember(@Nullable ProbeMemberResponse response, long memberId) {
        return response != null
                && response.getClusterId() == node.clusterId()
                && response.getMemberId() == memberId;
    }

    /** Waits for a probe that fails, and describes the failure. */
    static String describeFailure(OneShotCall<?> probe) {
        return probe.status().getCode() == Status.Code.UNIMPLEMENTED
                ? "the server is neither 'flaredb pd' nor 'flaredb node'"
                : probe.describeFailure();
    }

    /**
     * Validates an address from a request and returns its canonical form.
     *
     * @throws IllegalArgumentException if it is not a "host:port" to which one can connect
     */
    static String canonical(String address) {
        if (address.length() > MAX_ADDRESS_LENGTH) {
            throw new IllegalArgumentException(
                    "address is %d characters; the maximum is %d"
                            .formatted(address.length(), MAX_ADDRESS_LENGTH));
        }
        return HostAndPort.parseReachable(address).toString();
    }
}
