package io.flaredb.server.request;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.readsnapshot.SnapshotCoordinator;
import io.flaredb.server.readsnapshot.SnapshotParticipant;
import java.util.List;

/**
 * The entries of the snapshot RPCs in the table of {@link KvOperations}. Any user may open a
 * snapshot, because each read is authorized separately.
 */
final class SnapshotOperations {
    private final SnapshotCoordinator coordinator;
    private final SnapshotParticipant participant;
    private final KvAuthorizer authorizer;

    SnapshotOperations(
            SnapshotCoordinator coordinator,
            SnapshotParticipant participant,
            KvAuthorizer authorizer) {
        this.coordinator = coordinator;
        this.participant = participant;
        this.authorizer = authorizer;
    }

    void addTo(KvOperations table) {
        table.register(
                KvMethod.SNAPSHOT_OPEN,
                (request, caller) -> {
                    SnapshotCoordinator.rangeOf(request.getStartKey(), request.getEndKey());
                    return new KvOperation.Delegated<>(() ->
                            coordinator.open(
                                    request,
                                    caller.userName(),
                                    isAdmin(KvMethod.SNAPSHOT_OPEN, caller)));
                });
        for (var method : List.of(KvMethod.SNAPSHOT_RENEW, KvMethod.SNAPSHOT_RELEASE)) {
            boolean release = method == KvMethod.SNAPSHOT_RELEASE;
            table.register(
                    method,
                    (request, caller) -> {
                        SnapshotCoordinator.rangeOf(request.getStartKey(), request.getEndKey());
                        return new KvOperation.Delegated<>(() ->
                                coordinator.update(
                                        request,
                                        caller.userName(),
                                        isAdmin(method, caller),
                                        release));
                    });
        }
        table.register(
                KvMethod.SNAPSHOT_STEP,
                (request, caller) -> {
                    authorizer.requireNode(KvMethod.SNAPSHOT_STEP.name(), caller);
                    KvRequestValidator.range(request.getKey(), ByteString.EMPTY);
                    KvRequestValidator.range(
                            request.getRange().getStartKey(), request.getRange().getEndKey());
                    return new KvOperation.Delegated<>(() -> participant.execute(request));
                });
    }

    private boolean isAdmin(KvMethod<?, ?> method, CallerIdentity caller) {
        return authorizer.privilegesOf(method.name(), caller).isClusterAdmin();
    }
}
