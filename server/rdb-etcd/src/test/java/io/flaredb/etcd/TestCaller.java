package io.flaredb.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.etcd.proto.AuthDisableRequest;
import io.flaredb.etcd.proto.AuthEnableRequest;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthRoleAddRequest;
import io.flaredb.etcd.proto.AuthRoleGrantPermissionRequest;
import io.flaredb.etcd.proto.AuthUserAddRequest;
import io.flaredb.etcd.proto.AuthUserChangePasswordRequest;
import io.flaredb.etcd.proto.AuthUserGrantRoleRequest;
import io.flaredb.etcd.proto.AuthUserRevokeRoleRequest;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseKeepAliveResponse;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.StatusException;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.MetadataUtils;

/** A client of an etcd port with one set of credentials. */
public record TestCaller(Channel channel) {
    public static final String DENIED = "PERMISSION_DENIED: etcdserver: permission denied";
    public static final String NO_USER = "INVALID_ARGUMENT: etcdserver: user name is empty";
    public static final String INVALID_TOKEN = "UNAUTHENTICATED: etcdserver: invalid auth token";
    public static final String AUTH_FAILED =
            "INVALID_ARGUMENT: etcdserver: authentication failed, invalid user ID or password";

    public AuthGrpc.AuthBlockingStub auth() {
        return AuthGrpc.newBlockingStub(channel);
    }

    public KVGrpc.KVBlockingStub kv() {
        return KVGrpc.newBlockingStub(channel);
    }

    public LeaseGrpc.LeaseBlockingStub leases() {
        return LeaseGrpc.newBlockingStub(channel);
    }

    public MaintenanceGrpc.MaintenanceBlockingStub maintenance() {
        return MaintenanceGrpc.newBlockingStub(channel);
    }

    public PutResponse put(String key) {
        return kv().put(EtcdRequests.put(key, "value").build());
    }

    public String logIn(String name, String password) {
        return auth().authenticate(
                        AuthenticateRequest.newBuilder()
                                .setName(name)
                                .setPassword(password)
                                .build())
                .getToken();
    }

    /** Logs in with the password of {@link #addUser}. */
    public String logIn(String name) {
        return logIn(name, name + "-password");
    }

    public TestCaller as(String name) {
        return withToken(logIn(name));
    }

    public TestCaller withToken(String token) {
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER), token);
        return new TestCaller(
                ClientInterceptors.intercept(
                        channel, MetadataUtils.newAttachHeadersInterceptor(headers)));
    }

    /** Adds a user with the password {@code NAME-password}, and an empty role of the same name. */
    public void addUser(String name) {
        auth().userAdd(
                        AuthUserAddRequest.newBuilder()
                                .setName(name)
                                .setPassword(name + "-password")
                                .build());
        auth().roleAdd(AuthRoleAddRequest.newBuilder().setName(name).build());
        grantRole(name, name);
    }

    /** Adds a user who may read and write the keys that start with {@code NAME/}. */
    public void addOwnerOfPrefix(String name) {
        addUser(name);
        grant(name, Permission.Type.READWRITE, name + '/', name + '0');
    }

    public void grantRole(String user, String role) {
        auth().userGrantRole(
                        AuthUserGrantRoleRequest.newBuilder().setUser(user).setRole(role).build());
    }

    public void revokeRole(String user, String role) {
        auth().userRevokeRole(
                        AuthUserRevokeRoleRequest.newBuilder().setName(user).setRole(role).build());
    }

    public void changePassword(String user, String password) {
        auth().userChangePassword(
                        AuthUserChangePasswordRequest.newBuilder()
                                .setName(user)
                                .setPassword(password)
                                .build());
    }

    public void grant(String role, Permission.Type type, String key, String rangeEnd) {
        auth().roleGrantPermission(
                        AuthRoleGrantPermissionRequest.newBuilder()
                                .setName(role)
                                .setPerm(
                                        Permission.newBuilder()
                                                .setPermType(type)
                                                .setKey(copyFromUtf8(key))
                                                .setRangeEnd(copyFromUtf8(rangeEnd)))
                                .build());
    }

    public void enableAuth() {
        auth().authEnable(AuthEnableRequest.getDefaultInstance());
    }

    public void disableAuth() {
        auth().authDisable(AuthDisableRequest.getDefaultInstance());
    }

    /** Requests a watch of one key. The first response says whether it was created. */
    public BlockingClientCall<WatchRequest, WatchResponse> watch(String key)
            throws InterruptedException, StatusException {
        var watch = WatchGrpc.newBlockingV2Stub(channel).watch();
        watch.write(
                WatchRequest.newBuilder()
                        .setCreateRequest(WatchCreateRequest.newBuilder().setKey(copyFromUtf8(key)))
                        .build());
        return watch;
    }

    /** Grants a lease of 600 s, and attaches a key. */
    public long leaseWithKey(String key) {
        long id = leases().leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build()).getID();
        kv().put(EtcdRequests.put(key, "value").setLease(id).build());
        return id;
    }

    /** Opens a keep-alive stream for one lease. */
    public Renewals keepAlive(long lease) {
        return new Renewals(LeaseGrpc.newBlockingV2Stub(channel).leaseKeepAlive(), lease);
    }

    /** An open keep-alive stream. */
    public record Renewals(
            BlockingClientCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call, long lease) {
        /** Renews the lease, and asserts that it still exists. */
        public void renew() throws InterruptedException, StatusException {
            call.write(LeaseKeepAliveRequest.newBuilder().setID(lease).build());
            assertThat(call.read().getTTL()).isPositive();
        }
    }

    /** Asserts that an anonymous watch is cancelled, or must log in. */
    public static void assertEndsWithoutEvents(BlockingClientCall<?, WatchResponse> watch)
            throws InterruptedException {
        try {
            WatchResponse response = watch.read();
            assertThat(response.getEventsList()).isEmpty();
            assertThat(response.getCanceled()).isTrue();
        } catch (StatusException e) {
            assertThat(e).hasMessage("UNAVAILABLE: etcdserver: user name is empty");
        }
    }
}
