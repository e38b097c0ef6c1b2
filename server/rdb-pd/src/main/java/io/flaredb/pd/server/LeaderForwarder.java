package io.flaredb.pd.server;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.OnBehalfOf;
import io.grpc.BindableService;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ClientCall;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Forwards calls to the leader of the placement driver, for callers that do not follow redirects. A
 * call is forwarded at most once and is never retried. Thread-safe.
 */
final class LeaderForwarder {
    static final int MAX_CALLS = 1_024;

    /** Keeps one user's open timestamp streams from blocking the calls of the others. */
    static final int MAX_CALLS_PER_USER = MAX_CALLS / 2;

    private final Supplier<String> leaderAddress;
    private final ChannelCredentials credentials;

    // The lock of this object guards the following fields.
    private final Set<CallRelay<?, ?>> relays = new HashSet<>();
    private final Multiset<String> callsByUser = HashMultiset.create();
    private @Nullable ManagedChannel channel;
    private String channelAddress = "";
    private boolean closed;

    /**
     * Creates a forwarder. It connects on first use.
     *
     * @param leaderAddress returns an empty string if this server must handle the call
     */
    LeaderForwarder(Supplier<String> leaderAddress, ChannelCredentials credentials) {
        this.leaderAddress = leaderAddress;
        this.credentials = credentials;
    }

    /** Adds forwarding to every method of a service except GetClusterInfo and WhoAmI. */
    BindableService wrap(BindableService service) {
        ServerServiceDefinition local = service.bindService();
        var wrapped = ServerServiceDefinition.builder(local.getServiceDescriptor());
        for (ServerMethodDefinition<?, ?> method : local.getMethods()) {
            wrapped.addMethod(wrap(method));
        }
        return wrapped::build;
    }

    private <Q, R> ServerMethodDefinition<Q, R> wrap(ServerMethodDefinition<Q, R> local) {
        if (local.getMethodDescriptor().equals(PlacementDriverGrpc.getGetClusterInfoMethod())
                || local.getMethodDescriptor().equals(AuthGrpc.getWhoAmIMethod())) {
            return local;
        }
        ServerCallHandler<Q, R> handler =
                (call, headers) -> {
                    String leader =
                            headers.containsKey(PdRedirect.NO_FORWARD) ? "" : leaderAddress.get();
                    return leader.isEmpty()
                            ? local.getServerCallHandler().startCall(call, headers)
                            : forward(local.getMethodDescriptor(), call, leader);
                };
        return local.withServerCallHandler(handler);
    }

    private synchronized <Q, R> ServerCall.Listener<Q> forward(
            MethodDescriptor<Q, R> method, ServerCall<Q, R> call, String leader) {
        String user = CallerIdentity.current().userName();
        boolean isUserAtLimit = !user.isEmpty() && callsByUser.count(user) >= MAX_CALLS_PER_USER;
        if (closed || isUserAtLimit || relays.size() >= MAX_CALLS) {
            call.close(
                    closed
                            ? PlacementDriverService.SHUTTING_DOWN
                            : Status.RESOURCE_EXHAUSTED.withDescription(
                                    "the server is forwarding %d calls; retry later, or call the leader at %s"
                                            .formatted(relays.size(), leader)),
                    new Metadata());
            return new ServerCall.Listener<>() {};
        }
        // The new call inherits the caller's deadline from the current gRPC context.
        ClientCall<Q, R> upstream =
                OnBehalfOf.caller(CallerIdentity.current())
                        .interceptCall(method, CallOptions.DEFAULT, channelTo(leader));
        CallRelay<Q, R> relay =
                new CallRelay<>(call, upstream, leader, ended -> remove(ended, user));
        relays.add(relay);
        callsByUser.add(user);
        relay.start();
        return relay;
    }

    private synchronized void remove(CallRelay<?, ?> relay, String user) {
        if (relays.remove(relay)) {
            callsByUser.remove(user);
        }
    }

    private ManagedChannel channelTo(String leader) {
        // A channel in its reconnect backoff would fail calls although the leader may be back.
        if (channel == null
                || !leader.equals(channelAddress)
                || channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            if (channel != null) {
                channel.shutdown();
            }
            channel =
                    RpcChannel.forClientRequests(HostAndPort.parse(leader), credentials)
                            .directExecutor()
                            .build();
            channelAddress = leader;
        }
        return channel;
    }

    /** Closes the forwarded streams and rejects new calls. Unary calls in flight may finish. */
    void close() {
        List<CallRelay<?, ?>> open;
        synchronized (this) {
            closed = true;
            open = List.copyOf(relays);
            if (channel != null) {
                channel.shutdown();
            }
        }
        open.forEach(relay -> relay.closeIfStream(PlacementDriverService.SHUTTING_DOWN));
    }
}
