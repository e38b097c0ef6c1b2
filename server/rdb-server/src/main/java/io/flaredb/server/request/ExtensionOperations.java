package io.flaredb.server.request;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.proto.kv.ExtensionRequest;
import io.flaredb.proto.kv.ExtensionResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.extension.StoreExtension;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The entries of {@link KvOperations} that pass requests to extensions. Thread-safe. */
final class ExtensionOperations {

    private final StorageEngine engine;
    private final KvAuthorizer authorizer;
    private final NamespaceGuard guard;
    private final RegionRouter router;

    private final Map<String, StoreExtension> byType =
            Maps.uniqueIndex(StoreExtension.loadAll(), StoreExtension::type);

    ExtensionOperations(
            StorageEngine engine,
            KvAuthorizer authorizer,
            NamespaceGuard guard,
            RegionRouter router) {
        this.engine = engine;
        this.authorizer = authorizer;
        this.guard = guard;
        this.router = router;
    }

    void addTo(KvOperations table) {
        for (var method :
                List.of(
                        KvMethod.EXTENSION_GET,
                        KvMethod.EXTENSION_SCAN,
                        KvMethod.EXTENSION_WRITE,
                        KvMethod.EXTENSION_RENEW)) {
            table.register(method, (request, caller) -> prepare(method, request, caller));
        }
    }

    private KvOperation<ExtensionResponse> prepare(
            KvMethod<ExtensionRequest, ?> method, ExtensionRequest request, CallerIdentity caller) {
        Namespace namespace = Namespace.withPrefix(KvRequestValidator.key(request.getKey()));
        StoreExtension extension = byType.get(namespace.type());
        if (extension == null) {
            throw new IllegalArgumentException(
                    "extension is \"%s\"; this store has %s"
                            .formatted(namespace.type(), byType.keySet()));
        }
        String logName = method.logName(request);
        authorizer.rejectIfDenied(
                logName, caller, guard.findDenial(namespace, request.getPortSecret()));
        Privileges privileges = authorizer.privilegesOf(logName, caller);
        boolean isAdmin = privileges.isClusterAdmin() || caller.owns(namespace);
        ExtensionOperation operation =
                extension.prepare(
                        engine,
                        new ExtensionCall(
                                namespace,
                                request.getPayload(),
                                caller.userName(),
                                isAdmin,
                                authorizer.trustsEtcdCa(),
                                key -> privileges.allows(KeyAccess.READ, key),
                                reason -> authorizer.forbid(logName, caller, reason)));
        if (operation.permissions().needsAdmin() && !isAdmin) {
            authorizer.requireClusterAdmin(logName, caller);
        }
        var scope =
                new KeyScope.Anchored(
                        namespace.prefix(),
                        Lists.transform(
                                operation.permissions().keys(), ExtensionOperations::accessOf));
        if (operation instanceof ExtensionOperation.Query query
                && method.kind() == KvMethod.Kind.READ) {
            return read(scope, MemoryBudget.sizeOf(request), query, extension);
        }
        if (operation instanceof ExtensionOperation.Update update
                && method == methodOf(update.command())) {
            return write(scope, request.getRequestId(), update, caller);
        }
        throw new IllegalArgumentException("the payload is not a request for " + method.name());
    }

    private static KeyScope.Anchored.Access accessOf(ExtensionOperation.KeyPermission permission) {
        return new KeyScope.Anchored.Access(
                permission.access(), new KeyScope.WholeRange(permission.range()));
    }

    private static KvMethod<?, ?> methodOf(Command.Extension command) {
        return command.kind() == Command.Extension.Kind.RENEWAL
                ? KvMethod.EXTENSION_RENEW
                : KvMethod.EXTENSION_WRITE;
    }

    private static KvOperation<ExtensionResponse> read(
            KeyScope.Anchored scope,
            int sizeBytes,
            ExtensionOperation.Query query,
            StoreExtension extension) {
        Function<RegionPeer, @Nullable ByteString> fromMemory = query.fromMemory();
        return new KvOperation.Read<>(
                scope,
                sizeBytes,
                fromMemory == null ? null : wrapping(fromMemory, scope.firstKey()),
                (region, progress) ->
                        responseOf(query.read().apply(region, progress), scope.firstKey(), region),
                Footprint.NONE,
                new KvOperation.ExtensionWaits(query.delay(), extension),
                /* maxKeys= */ 0);
    }

    private static Function<RegionPeer, @Nullable ExtensionResponse> wrapping(
            Function<RegionPeer, @Nullable ByteString> fromMemory, Bytes prefix) {
        return region -> {
            ByteString payload = fromMemory.apply(region);
            return payload == null ? null : responseOf(payload, prefix, region);
        };
    }

    private KvOperation<ExtensionResponse> write(
            KeyScope.Anchored scope,
            RequestId id,
            ExtensionOperation.Update update,
            CallerIdentity caller) {
        Function<CommandResult.Opaque, ByteString> response = update.response();
        Function<CommandResult.Opaque, ExtensionOperation.@Nullable AuditEntry> audit =
                update.audit();
        Bytes prefix = scope.firstKey();
        Function<CommandResult.Opaque, ExtensionResponse> respond =
                opaque -> {
                    ExtensionOperation.AuditEntry entry =
                            audit == null ? null : audit.apply(opaque);
                    if (entry != null) {
                        authorizer.audit(
                                entry.operation(), caller, entry.arguments(), entry.result());
                    }
                    return responseOf(response.apply(opaque), prefix, router.findLed(prefix));
                };

        return new KvOperation.Write<>(
                KeyAccess.WRITE,
                scope,
                update.command(),
                id,
                (result, context) -> {
                    CommandResult.Opaque opaque = ResponseMapper.opaque(result);
                    boolean fits =
                            opaque.details().size() < CongestionWindow.MIN_REQUEST_BYTES
                                    || context.hasResponseCapacity();
                    return respond.apply(
                            fits
                                    ? opaque
                                    : new CommandResult.Opaque(opaque.retained(), Bytes.EMPTY));
                },
                update.firstStage());
    }

    private static ExtensionResponse responseOf(
            ByteString payload, Bytes prefix, @Nullable RegionPeer region) {
        return ExtensionResponse.newBuilder()
                .setPayload(payload)
                .setTerm(region == null ? 0 : termOf(prefix, region))
                .build();
    }

    /**
     * The term of a shared region is hidden, because the namespace's own region will start at 1.
     */
    private static long termOf(Bytes prefix, RegionPeer region) {
        return region.range().startInclusive().equals(prefix) ? region.term() : 1;
    }
}
