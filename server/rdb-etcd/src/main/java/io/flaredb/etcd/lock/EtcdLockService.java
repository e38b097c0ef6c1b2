package io.flaredb.etcd.lock;

import io.flaredb.etcd.lock.ContenderQueue.Contender;
import io.flaredb.etcd.proto.LockGrpc;
import io.flaredb.etcd.proto.LockRequest;
import io.flaredb.etcd.proto.LockResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.UnlockRequest;
import io.flaredb.etcd.proto.UnlockResponse;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;

/** Serves etcd's {@code Lock} service. Thread-safe. */
public final class EtcdLockService implements BindableService {
    private final RecipeRunner runner;

    public EtcdLockService(RecipeRunner runner) {
        this.runner = runner;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(LockGrpc.getServiceDescriptor())
                .addMethod(LockGrpc.getLockMethod(), runner.waiting(EtcdLockService::lock))
                .addMethod(LockGrpc.getUnlockMethod(), runner.brief(EtcdLockService::unlock))
                .build();
    }

    static LockResponse lock(LockRequest request, RecipeCall call) {
        ContenderQueue queue = new ContenderQueue(call, request.getName());
        Contender own = queue.join(call.leaseOrNew(request.getLease()), null);
        ResponseHeader header = queue.awaitTurn(own);
        if (header == null) {
            throw RecipeCall.error("mutex: session is expired");
        }
        return LockResponse.newBuilder().setHeader(header).setKey(own.key()).build();
    }

    static UnlockResponse unlock(UnlockRequest request, RecipeCall call) {
        return UnlockResponse.newBuilder()
                .setHeader(ContenderQueue.leave(call, request.getKey(), _ -> true))
                .build();
    }
}
