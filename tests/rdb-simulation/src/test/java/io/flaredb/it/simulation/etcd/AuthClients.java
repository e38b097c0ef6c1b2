package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.proto.AuthRoleAddRequest;
import io.flaredb.etcd.proto.AuthRoleGrantPermissionRequest;
import io.flaredb.etcd.proto.AuthRoleRevokePermissionRequest;
import io.flaredb.etcd.proto.AuthUserGrantRoleRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.User;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** An administrator that keeps changing the policy, and the callers whose access depends on it. */
final class AuthClients {
    private static final String USER = "user";
    private static final String ROLE = "role";

    /** As both ends of a range, this selects all keys. */
    private static final ByteString ALL = ByteString.copyFromUtf8("\0");

    private final World world;
    private final EtcdModel model;
    private final EtcdEndpoints endpoints;
    private final EtcdRequestGenerator generator;
    private final RequestClient root;

    /**
     * The changes that precede the random ones, in order. Each is sent until it is acknowledged.
     */
    private final List<PolicyChange.Builder> setup =
            new ArrayList<>(
                    List.of(
                            change().setUserAdd(User.newBuilder().setName(Policy.ROOT)),
                            grantRole(Policy.ROOT, Policy.ROOT),
                            change().setRoleAdd(AuthRoleAddRequest.newBuilder().setName(ROLE)),
                            change().setUserAdd(User.newBuilder().setName(USER)),
                            grantRole(USER, ROLE)));

    private ModelCaller tokenHolder = new ModelCaller(USER, ModelPolicy.INITIAL);

    AuthClients(
            World world,
            EtcdModel model,
            EtcdEndpoints endpoints,
            EtcdRequestGenerator generator,
            RequestClient root) {
        this.world = world;
        this.model = model;
        this.endpoints = endpoints;
        this.generator = generator;
        this.root = root;
    }

    private static PolicyChange.Builder change() {
        return PolicyChange.newBuilder();
    }

    private static PolicyChange.Builder grantRole(String user, String role) {
        return change().setGrantRole(
                        AuthUserGrantRoleRequest.newBuilder().setUser(user).setRole(role));
    }

    /**
     * Changes the policy. Requests and a watch event follow while the other ports still cache the
     * old one.
     */
    void administer() {
        PolicyChange.Builder change = setup.isEmpty() ? nextChange() : setup.getFirst();
        root.write(EtcdPort.CHANGE_POLICY, change.build())
                .thenRun(() -> {
                    setup.removeIf(each -> each == change);
                    var _ = root.write(KVGrpc.getPutMethod(), generator.put());
                    var _ = sendRequest();
                    var _ = sendRequest();
                    watch();
                });
    }

    private PolicyChange.Builder nextChange() {
        ModelPolicy policy = model.state().policy();
        ByteString secret = ByteString.copyFromUtf8("%032d".formatted(world.nextSequence()));
        if (world.chance(policy.isEnabled() ? 0.1 : 0.7)) {
            return policy.isEnabled()
                    ? change().setDisable(true)
                    : change().setEnableWithTokenKey(secret);
        }
        if (world.chance(0.2)) {
            return change().setChangePassword(User.newBuilder().setName(USER).setPassword(secret));
        }
        if (policy.isGranted()) {
            return change().setRevokePermission(
                            AuthRoleRevokePermissionRequest.newBuilder()
                                    .setRole(ROLE)
                                    .setKey(ALL)
                                    .setRangeEnd(ALL));
        }
        var permission =
                Permission.newBuilder()
                        .setPermType(Permission.Type.READWRITE)
                        .setKey(ALL)
                        .setRangeEnd(ALL);
        return change().setGrantPermission(
                        AuthRoleGrantPermissionRequest.newBuilder()
                                .setName(ROLE)
                                .setPerm(permission));
    }

    private ModelCaller chooseCaller() {
        if (world.chance(0.3)) {
            tokenHolder = new ModelCaller(USER, model.mark().state().policy());
        }
        return world.pick(
                List.of(
                        tokenHolder,
                        tokenHolder,
                        new ModelCaller(USER, null),
                        ModelCaller.ANONYMOUS));
    }

    /** Sends a request as the user, or without credentials. */
    CompletableFuture<?> sendRequest() {
        RequestClient client = root.as(chooseCaller());
        return switch (world.random().nextInt(10)) {
            case 0 ->
                    client.grant(
                            LeaseGrantRequest.newBuilder()
                                    .setID(generator.anyLeaseId())
                                    .setTTL(5)
                                    .build());
            case 1 ->
                    client.write(
                            LeaseGrpc.getLeaseRevokeMethod(),
                            LeaseRevokeRequest.newBuilder().setID(generator.leaseId()).build());
            case 2 -> client.write(KVGrpc.getDeleteRangeMethod(), generator.deletion());
            case 3 -> client.write(KVGrpc.getTxnMethod(), generator.fill());
            case 4, 5, 6 -> client.write(KVGrpc.getPutMethod(), generator.put());
            default -> client.range(generator.range().build());
        };
    }

    /** Watches all keys for a few seconds. {@link WatchClient} checks the content of events. */
    private void watch() {
        ModelCaller caller = chooseCaller();
        EtcdModel.Mark sent = model.mark();
        var request = WatchCreateRequest.newBuilder().setKey(ALL).setRangeEnd(ALL);
        endpoints
                .choose()
                .thenAccept(port ->
                        endpoints
                                .call(
                                        port,
                                        caller,
                                        WatchGrpc.getWatchMethod(),
                                        world.between(500 * MILLISECOND, 10 * SECOND),
                                        response -> checkWatch(response, caller, port, sent))
                                .send(WatchRequest.newBuilder().setCreateRequest(request).build()));
    }

    private void checkWatch(
            WatchResponse response, ModelCaller caller, EtcdPort port, EtcdModel.Mark sent) {
        List<ModelState> states =
                port.hadOutageSince(sent.nanos()) ? model.allStates() : model.statesSince(sent);
        boolean isExplained;
        if (response.getCancelReason().isEmpty()) {
            long written =
                    response.getEventsCount() == 0
                            ? 0
                            : response.getEventsList().getLast().getKv().getModRevision();
            isExplained =
                    states.stream()
                            .takeWhile(each -> each.revision() >= written)
                            .anyMatch(caller::mayAccessKeys);
            if (written > 0 && model.state().policy().isEnabled()) {
                world.reached("etcd user receives events");
            }
        } else {
            isExplained = !states.stream().allMatch(caller::mayAccessKeys);
            world.reached(
                    response.getCreated()
                            ? "etcd watch is denied"
                            : "etcd watcher loses its permission");
        }
        if (!isExplained) {
            world.fail(
                    "the watcher of %s on %s receives {%s}, which no policy explains"
                            .formatted(caller, port.process.host(), Reply.describe(response)));
        }
    }
}
