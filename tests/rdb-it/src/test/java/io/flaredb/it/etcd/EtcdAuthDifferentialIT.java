package io.flaredb.it.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.AuthDisableRequest;
import io.flaredb.etcd.proto.AuthEnableRequest;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthRoleAddRequest;
import io.flaredb.etcd.proto.AuthRoleDeleteRequest;
import io.flaredb.etcd.proto.AuthRoleGetRequest;
import io.flaredb.etcd.proto.AuthRoleGrantPermissionRequest;
import io.flaredb.etcd.proto.AuthRoleListRequest;
import io.flaredb.etcd.proto.AuthRoleRevokePermissionRequest;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthUserAddRequest;
import io.flaredb.etcd.proto.AuthUserChangePasswordRequest;
import io.flaredb.etcd.proto.AuthUserDeleteRequest;
import io.flaredb.etcd.proto.AuthUserGetRequest;
import io.flaredb.etcd.proto.AuthUserGrantRoleRequest;
import io.flaredb.etcd.proto.AuthUserListRequest;
import io.flaredb.etcd.proto.AuthUserRevokeRoleRequest;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.AuthenticateResponse;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.UserAddOptions;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.testlog.TestSeed;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Sends the same random changes of users and roles to FlareDB and to the {@code etcd} on the path,
 * mixed with the calls of those users, and compares the responses.
 */
@SuppressWarnings("NullAway.Init")
class EtcdAuthDifferentialIT {
    private static final long SEED = TestSeed.get();
    private static final int REQUESTS = Integer.getInteger("flaredb.it.etcdRequests", 500);
    private static final Metadata.Key<String> TOKEN =
            Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);
    private static final String ROOT = "root";
    private static final List<String> NAMES = List.of("ada", "ada", "ada", "bob", "bob", ROOT, "");
    private static final List<String> KEYS = List.of("\0", "a", "a\0", "b", "c", "d");

    /** A server, and the last token that it has issued to each user. */
    private record Server(Channel channel, Map<String, String> tokens) {}

    private final Random random = new Random(SEED);
    private final Map<String, String> passwords = new HashMap<>();
    private final Map<String, Integer> outcomes = new TreeMap<>();
    private Server etcd;
    private Server flaredb;

    /** Earlier releases lack some methods and checks. */
    private boolean isEtcd37;

    @Test
    @SuppressWarnings("SystemOut")
    void authorizesLikeEtcd(@TempDir Path directory) throws Exception {
        try (EtcdEndpoint reference = EtcdEndpoint.etcd(directory);
                EtcdEndpoint tested = EtcdEndpoint.flaredb(directory)) {
            String version = reference.awaitVersion();
            tested.awaitVersion();
            isEtcd37 = !version.matches("3\\.[456]\\..*");
            etcd = new Server(reference.channel(), new HashMap<>());
            flaredb = new Server(tested.channel(), new HashMap<>());
            for (int i = 0; i < REQUESTS; i++) {
                if (i % 100 == 0) {
                    setUpUsers();
                }
                step();
            }
            System.out.println("etcd auth differential: version=" + version + " " + outcomes);
        }
        assertThat(outcomes)
                .containsKeys("Authenticate", "RoleGrantPermission", "PERMISSION_DENIED");
    }

    private void setUpUsers() {
        enable(ROOT);
        for (String name : List.of(ROOT, "ada", "bob")) {
            addUser(ROOT, name, false);
            compare(
                    ROOT,
                    AuthGrpc.getRoleAddMethod(),
                    AuthRoleAddRequest.newBuilder().setName(name).build());
            grantRole(ROOT, name, name);
            grantPermission(ROOT, name);
        }
        enable(ROOT);
        List.of(ROOT, "ada", "bob").forEach(this::logIn);
    }

    private void step() throws Exception {
        switch (random.nextInt(10)) {
            case 0, 1, 2 -> change(random.nextInt(5) == 0 ? name() : ROOT);
            case 3 -> inspect(name());
            case 4, 5 -> useLease(name());
            default -> useKeys(name());
        }
    }

    private void change(String caller) {
        String name = name();
        switch (random.nextInt(24)) {
            case 0 -> {
                if (compare(
                        caller,
                        AuthGrpc.getAuthDisableMethod(),
                        AuthDisableRequest.getDefaultInstance())) {
                    NAMES.forEach(this::forgetToken);
                }
            }
            case 1, 2, 3 -> {
                if (enable(caller)) {
                    logIn(ROOT);
                }
            }
            case 4 ->
                    addUser(caller, name, isEtcd37 && !name.equals(ROOT) && random.nextInt(4) == 0);
            case 5 -> {
                if (compare(
                        caller,
                        AuthGrpc.getUserDeleteMethod(),
                        AuthUserDeleteRequest.newBuilder().setName(name).build())) {
                    forgetToken(name);
                }
            }
            case 6 -> changePassword(caller, name);
            case 7, 8 -> grantRole(caller, name, name());
            case 9 ->
                    compare(
                            caller,
                            AuthGrpc.getUserRevokeRoleMethod(),
                            AuthUserRevokeRoleRequest.newBuilder()
                                    .setName(name)
                                    .setRole(name())
                                    .build());
            case 10, 11 ->
                    compare(
                            caller,
                            AuthGrpc.getRoleAddMethod(),
                            AuthRoleAddRequest.newBuilder().setName(name).build());
            case 12 ->
                    compare(
                            caller,
                            AuthGrpc.getRoleDeleteMethod(),
                            AuthRoleDeleteRequest.newBuilder().setRole(name).build());
            case 13, 14, 15 -> {
                ByteString key = key();
                compare(
                        caller,
                        AuthGrpc.getRoleRevokePermissionMethod(),
                        AuthRoleRevokePermissionRequest.newBuilder()
                                .setRole(name)
                                .setKey(key)
                                .setRangeEnd(permittedEnd(name, key))
                                .build());
            }
            case 16, 17, 18 -> logIn(name);
            default -> grantPermission(caller, name);
        }
    }

    @CanIgnoreReturnValue
    private boolean enable(String caller) {
        return compare(
                caller, AuthGrpc.getAuthEnableMethod(), AuthEnableRequest.getDefaultInstance());
    }

    private void addUser(String caller, String name, boolean hasNoPassword) {
        var request =
                AuthUserAddRequest.newBuilder()
                        .setName(name)
                        .setPassword("first")
                        .setOptions(UserAddOptions.newBuilder().setNoPassword(hasNoPassword));
        if (compare(caller, AuthGrpc.getUserAddMethod(), request.build())) {
            passwords.put(name, request.getPassword());
        }
    }

    private void changePassword(String caller, String name) {
        var request =
                AuthUserChangePasswordRequest.newBuilder()
                        .setName(name)
                        .setPassword("p" + random.nextInt());
        if (compare(caller, AuthGrpc.getUserChangePasswordMethod(), request.build())) {
            forgetToken(name);
            if (random.nextBoolean()) {
                logIn(name); // with the old password
            }
            passwords.put(name, request.getPassword());
            if (name.equals(ROOT)) {
                logIn(ROOT);
            }
        }
    }

    /** Older releases keep some of a user's tokens valid, and check tokens after AuthDisable. */
    private void forgetToken(String name) {
        if (!isEtcd37) {
            etcd.tokens().remove(name);
            flaredb.tokens().remove(name);
        }
    }

    private void grantRole(String caller, String user, String role) {
        compare(
                caller,
                AuthGrpc.getUserGrantRoleMethod(),
                AuthUserGrantRoleRequest.newBuilder().setUser(user).setRole(role).build());
    }

    private void grantPermission(String caller, String role) {
        ByteString key = key();
        compare(
                caller,
                AuthGrpc.getRoleGrantPermissionMethod(),
                AuthRoleGrantPermissionRequest.newBuilder()
                        .setName(role)
                        .setPerm(
                                Permission.newBuilder()
                                        .setPermTypeValue(Math.min(2, random.nextInt(4)))
                                        .setKey(key)
                                        .setRangeEnd(permittedEnd(role, key)))
                        .build());
    }

    /** A role has one range per key, because etcd replaces only the first of several. */
    private static ByteString permittedEnd(String role, ByteString key) {
        return endOf(
                key,
                new Random(SEED + role.hashCode() * 31L + key.toStringUtf8().hashCode() * 7_919L));
    }

    private void logIn(String name) {
        compare(
                "",
                AuthGrpc.getAuthenticateMethod(),
                AuthenticateRequest.newBuilder()
                        .setName(name)
                        .setPassword(passwords.getOrDefault(name, "none"))
                        .build());
    }

    private void inspect(String caller) {
        switch (random.nextInt(isEtcd37 ? 9 : 6)) {
            case 0 ->
                    compare(
                            caller,
                            AuthGrpc.getUserListMethod(),
                            AuthUserListRequest.getDefaultInstance());
            case 1 ->
                    compare(
                            caller,
                            AuthGrpc.getRoleListMethod(),
                            AuthRoleListRequest.getDefaultInstance());
            case 2, 3 ->
                    compare(
                            caller,
                            AuthGrpc.getUserGetMethod(),
                            AuthUserGetRequest.newBuilder()
                                    .setName(oneOf(ROOT, "ada", "bob"))
                                    .build());
            case 4, 5 ->
                    compare(
                            caller,
                            AuthGrpc.getRoleGetMethod(),
                            AuthRoleGetRequest.newBuilder()
                                    .setRole(isEtcd37 ? name() : oneOf("ada", "bob"))
                                    .build());
            case 6 ->
                    compare(
                            caller,
                            KVGrpc.getCompactMethod(),
                            CompactionRequest.newBuilder().setRevision(Long.MAX_VALUE).build());
            case 7 ->
                    compare(
                            caller,
                            MaintenanceGrpc.getAlarmMethod(),
                            AlarmRequest.getDefaultInstance());
            default ->
                    compare(
                            caller,
                            AuthGrpc.getAuthStatusMethod(),
                            AuthStatusRequest.getDefaultInstance());
        }
    }

    private void useLease(String caller) {
        if (!isEtcd37 && !etcd.tokens().containsKey(caller)) {
            return;
        }
        long id = 1L + random.nextInt(2);
        switch (random.nextInt(isEtcd37 ? 9 : 6)) {
            case 0, 1 ->
                    compare(
                            caller,
                            LeaseGrpc.getLeaseGrantMethod(),
                            LeaseGrantRequest.newBuilder().setID(id).setTTL(10_000 * id).build());
            case 2 ->
                    compare(
                            caller,
                            LeaseGrpc.getLeaseRevokeMethod(),
                            LeaseRevokeRequest.newBuilder().setID(id).build());
            case 3, 4, 5 -> compare(caller, KVGrpc.getPutMethod(), put().setLease(id).build());
            case 6 ->
                    compare(
                            caller,
                            KVGrpc.getTxnMethod(),
                            TxnRequest.newBuilder()
                                    .addFailure(
                                            RequestOp.newBuilder()
                                                    .setRequestPut(put().setLease(id)))
                                    .build());
            case 7 ->
                    compare(
                            caller,
                            LeaseGrpc.getLeaseLeasesMethod(),
                            LeaseLeasesRequest.getDefaultInstance());
            default ->
                    compare(
                            caller,
                            LeaseGrpc.getLeaseTimeToLiveMethod(),
                            LeaseTimeToLiveRequest.newBuilder()
                                    .setID(id)
                                    .setKeys(random.nextBoolean())
                                    .build());
        }
    }

    private void useKeys(String caller) throws Exception {
        ByteString key = key();
        ByteString end = endOf(key, random);
        var range =
                RangeRequest.newBuilder()
                        .setKey(key)
                        .setRangeEnd(end)
                        .setSerializable(random.nextBoolean());
        var delete =
                DeleteRangeRequest.newBuilder()
                        .setKey(key)
                        .setRangeEnd(end)
                        .setPrevKv(random.nextBoolean());
        switch (random.nextInt(isEtcd37 ? 8 : 7)) {
            case 0, 1 -> compare(caller, KVGrpc.getRangeMethod(), range.build());
            case 2, 3, 4 ->
                    compare(
                            caller,
                            KVGrpc.getPutMethod(),
                            put().setPrevKv(random.nextBoolean()).build());
            case 5 -> compare(caller, KVGrpc.getDeleteRangeMethod(), delete.build());
            case 6 ->
                    compare(
                            caller,
                            KVGrpc.getTxnMethod(),
                            TxnRequest.newBuilder()
                                    .addCompare(Compare.newBuilder().setKey(key()))
                                    .addSuccess(RequestOp.newBuilder().setRequestPut(put()))
                                    .addFailure(
                                            RequestOp.newBuilder().setRequestDeleteRange(delete))
                                    .build());
            default -> {
                var watch = WatchCreateRequest.newBuilder().setKey(key).setRangeEnd(end).build();
                assertThat(cancelReason(flaredb, caller, watch))
                        .as("seed %d: %s watches {%s}", SEED, caller, watch)
                        .isEqualTo(cancelReason(etcd, caller, watch));
            }
        }
    }

    private static String cancelReason(Server server, String caller, WatchCreateRequest request)
            throws Exception {
        var call =
                WatchGrpc.newBlockingV2Stub(channelOf(server, caller))
                        .withDeadlineAfter(FlareProcess.DEADLINE)
                        .watch();
        call.write(WatchRequest.newBuilder().setCreateRequest(request).build());
        String reason = call.read().getCancelReason();
        call.cancel("done", null);
        return reason;
    }

    private String name() {
        return NAMES.get(random.nextInt(NAMES.size()));
    }

    private String oneOf(String... names) {
        return names[random.nextInt(names.length)];
    }

    private ByteString key() {
        return copyFromUtf8(KEYS.get(random.nextInt(KEYS.size())));
    }

    private PutRequest.Builder put() {
        return PutRequest.newBuilder().setKey(key()).setValue(copyFromUtf8("value"));
    }

    /** Selects one key, the keys up to a later one, or all later keys. */
    private static ByteString endOf(ByteString key, Random source) {
        int later = source.nextInt(KEYS.indexOf(key.toStringUtf8()) + 1, KEYS.size() + 1);
        return source.nextInt(3) == 0
                ? ByteString.EMPTY
                : copyFromUtf8(KEYS.get(later % KEYS.size()));
    }

    /** Returns whether the request has succeeded. */
    @CanIgnoreReturnValue
    private <Q, R extends Message> boolean compare(
            String caller, MethodDescriptor<Q, R> method, Q request) {
        Object expected = call(etcd, caller, method, request);
        assertThat(call(flaredb, caller, method, request))
                .as(
                        "seed %d: \"%s\" calls %s {%s}",
                        SEED, caller, method.getBareMethodName(), request)
                .isEqualTo(expected);
        String outcome =
                expected instanceof String error ? error.split(":")[0] : method.getBareMethodName();
        outcomes.merge(String.valueOf(outcome), 1, Integer::sum);
        return expected instanceof Message;
    }

    private static <Q, R extends Message> Object call(
            Server server, String caller, MethodDescriptor<Q, R> method, Q request) {
        Message response;
        try {
            response =
                    ClientCalls.blockingUnaryCall(
                            channelOf(server, caller),
                            method,
                            CallOptions.DEFAULT.withDeadlineAfter(FlareProcess.DEADLINE),
                            request);
        } catch (StatusRuntimeException e) {
            return String.valueOf(e.getMessage());
        }
        Message.Builder normalized =
                switch (response) {
                    case AuthenticateResponse login -> {
                        server.tokens()
                                .put(((AuthenticateRequest) request).getName(), login.getToken());
                        yield login.toBuilder().clearToken();
                    }
                    case LeaseTimeToLiveResponse lease ->
                            lease.toBuilder().setTTL(lease.getKeysCount()).clearKeys();
                    default -> response.toBuilder();
                };
        return normalized
                .clearField(response.getDescriptorForType().findFieldByName("header"))
                .build();
    }

    private static Channel channelOf(Server server, String caller) {
        Metadata headers = new Metadata();
        String token = server.tokens().get(caller);
        if (token != null) {
            headers.put(TOKEN, token);
        }
        return ClientInterceptors.intercept(
                server.channel(), MetadataUtils.newAttachHeadersInterceptor(headers));
    }
}
