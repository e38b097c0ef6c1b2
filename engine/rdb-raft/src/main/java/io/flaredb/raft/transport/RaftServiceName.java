package io.flaredb.raft.transport;

import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.raft.HostRole;
import io.flaredb.rpc.auth.AccessRule;
import io.grpc.BindableService;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import java.util.Objects;

/**
 * The gRPC service name under which the hosts of one {@link HostRole} exchange Raft messages. As an
 * interceptor, it directs a client's calls to that name.
 */
public record RaftServiceName(String name) implements ClientInterceptor {
    public static RaftServiceName of(HostRole role) {
        return new RaftServiceName(
                switch (role) {
                    case STORE -> RaftGrpc.SERVICE_NAME;
                    case PLACEMENT_DRIVER -> AccessRule.PD_RAFT_SERVICE;
                });
    }

    /** Returns the service under this name. */
    public BindableService serve(RaftService service) {
        if (name.equals(RaftGrpc.SERVICE_NAME)) {
            return service; // keeps the schema for server reflection
        }
        ServerServiceDefinition.Builder renamed = ServerServiceDefinition.builder(name);
        service.bindService().getMethods().forEach(method -> renamed.addMethod(rename(method)));
        return renamed::build;
    }

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(
            MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        return next.newCall(rename(method), options);
    }

    private <Q, A> ServerMethodDefinition<Q, A> rename(ServerMethodDefinition<Q, A> method) {
        return ServerMethodDefinition.create(
                rename(method.getMethodDescriptor()), method.getServerCallHandler());
    }

    private <Q, A> MethodDescriptor<Q, A> rename(MethodDescriptor<Q, A> method) {
        String bareName = Objects.requireNonNull(method.getBareMethodName());
        return method.toBuilder()
                .setFullMethodName(MethodDescriptor.generateFullMethodName(name, bareName))
                .build();
    }
}
