package io.flaredb.rpc;

import com.google.protobuf.Empty;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.rpc.auth.AccessRule;
import io.grpc.HandlerRegistry;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Explains why the server lacks a method, if the caller is a client of etcd or is too old. gRPC's
 * own response to an unknown method would blame the server. Thread-safe.
 */
final class RejectedMethods extends HandlerRegistry {
    /** The methods that earlier releases served. Their names must never be used again. */
    private static final Set<String> RETIRED =
            Stream.of(
                            "BatchCommands",
                            "ExportExtensions",
                            "ExtensionGet",
                            "ExtensionRenew",
                            "ExtensionScan",
                            "ExtensionWrite",
                            "GetRestoreState",
                            "LeaseRelease",
                            "RestoreRegion",
                            "SnapshotStep",
                            "TxnFinish",
                            "TxnPrepare",
                            "TxnStatus")
                    .map(name -> FlareKvGrpc.SERVICE_NAME + "/" + name)
                    .collect(Collectors.toUnmodifiableSet());

    /** After any status but a denial, a client retries the requests of its batch stream. */
    private static final ServerMethodDefinition<Empty, Empty> CLIENT_TOO_OLD =
            define(
                    AccessRule.RETIRED_METHOD,
                    Status.PERMISSION_DENIED.withDescription(
                            "this client is too old for the server; upgrade the client to the server's release"));

    private final HandlerRegistry others;

    RejectedMethods(HandlerRegistry others) {
        this.others = others;
    }

    /**
     * Returns a method whose calls fail with a status. Its name stands for all methods that it
     * replaces, so that a caller cannot create time series.
     */
    static ServerMethodDefinition<Empty, Empty> define(String name, Status status) {
        return ServerMethodDefinition.create(
                MethodDescriptor.newBuilder(
                                ProtoUtils.marshaller(Empty.getDefaultInstance()),
                                ProtoUtils.marshaller(Empty.getDefaultInstance()))
                        .setType(MethodDescriptor.MethodType.UNKNOWN)
                        .setFullMethodName(name)
                        .build(),
                (call, _) -> {
                    call.close(status, new Metadata());
                    return new ServerCall.Listener<>() {};
                });
    }

    @Override
    public List<ServerServiceDefinition> getServices() {
        return others.getServices();
    }

    @Override
    public @Nullable ServerMethodDefinition<?, ?> lookupMethod(
            String name, @Nullable String authority) {
        ServerMethodDefinition<?, ?> rejection =
                RETIRED.contains(name) ? CLIENT_TOO_OLD : WrongPortResponder.lookupMethod(name);
        return rejection == null ? others.lookupMethod(name, authority) : rejection;
    }
}
