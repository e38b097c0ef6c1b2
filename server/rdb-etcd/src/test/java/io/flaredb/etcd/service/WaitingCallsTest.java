package io.flaredb.etcd.service;

import static io.flaredb.etcd.EtcdRequests.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.Message;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestCaller;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthUserAddRequest;
import io.flaredb.etcd.proto.AuthUserChangePasswordRequest;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.StoreServer;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Tests the memory that calls retain while they wait for bcrypt or for the policy. */
@Isolated // collects garbage, and fills a budget of the process
@Timeout(120)
@SuppressWarnings("NullAway.Init")
class WaitingCallsTest {
    private static final String LARGE = "x".repeat(1 << 20);

    private final BlockingQueue<Runnable> hashing = new LinkedBlockingQueue<>();
    private final List<WeakReference<Object>> largeObjects = new CopyOnWriteArrayList<>();
    private TestKeySpace space;
    private TestCaller admin;
    private KeySpaceClient keySpace;
    private RpcServer server;
    private ManagedChannel channel;
    private AuthGrpc.AuthFutureStub auth;

    @BeforeEach
    void start(@TempDir Path directory) {
        space = new TestKeySpace(directory);
        admin = new TestCaller(space.channel());
        StoreServer store = space.cluster().store();
        keySpace =
                new KeySpaceClient(
                        store.node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        var binder =
                new CallBinder(
                        () -> Runnable::run, store.responseBudget(), EtcdRequestLimits.DEFAULT);
        var service = new EtcdAuthService(keySpace, binder, new Passwords(hashing::add));
        server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        InsecureServerCredentials.create(),
                        List.of(() -> ServerInterceptors.intercept(service, new RequestTracker())),
                        Duration.ZERO);
        channel = TestKeySpace.connect(server.address());
        auth = AuthGrpc.newFutureStub(channel);
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        server.close();
        space.close();
    }

    /** Adds each request and its large fields to {@link #largeObjects}. */
    private final class RequestTracker implements ServerInterceptor {
        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            return new SimpleForwardingServerCallListener<>(next.startCall(call, headers)) {
                @Override
                public void onMessage(Q request) {
                    largeObjects.add(new WeakReference<>(request));
                    ((Message) request)
                            .getAllFields().values().stream()
                                    .filter(field -> field.toString().endsWith(LARGE))
                                    .forEach(field -> largeObjects.add(new WeakReference<>(field)));
                    super.onMessage(request);
                }
            };
        }
    }

    private void awaitCollection() {
        await().until(() -> {
            System.gc();
            return largeObjects.stream().allMatch(each -> each.refersTo(null));
        });
    }

    private TestCaller enableAuth() {
        admin.addUser("root");
        admin.enableAuth();
        return admin.as("root");
    }

    @Test
    void loginRetainsNeitherItsRequestNorItsPolicyAndUsesTheStartOfItsPassword() throws Exception {
        TestCaller root = enableAuth();
        root.changePassword("root", LARGE.substring(0, 72));
        root = admin.withToken(admin.logIn("root", LARGE.substring(0, 72)));
        keySpace.state(KeySpaceClient.AS_NODE).join();
        largeObjects.add(new WeakReference<>(keySpace.access().policy()));

        var login =
                auth.authenticate(
                        AuthenticateRequest.newBuilder()
                                .setName("root")
                                .setPassword(LARGE)
                                .build());
        Runnable check = hashing.take();
        root.addUser("other");
        keySpace.state(KeySpaceClient.AS_NODE).join();

        try {
            awaitCollection();
        } finally {
            check.run();
        }
        admin.withToken(login.get().getToken()).put("key");
    }

    @Test
    void passwordChangeDoesNotRetainALongName() throws Exception {
        var change =
                auth.userChangePassword(
                        AuthUserChangePasswordRequest.newBuilder()
                                .setName(LARGE)
                                .setPassword("secret")
                                .build());
        Runnable hash = hashing.take();

        try {
            awaitCollection();
        } finally {
            hash.run();
        }
        assertThatThrownBy(change::get).hasMessageEndingWith("user name not found");
    }

    @Test
    void userWithALongNameIsRejectedBeforeItsPasswordIsHashed() {
        var addition =
                auth.userAdd(
                        AuthUserAddRequest.newBuilder()
                                .setName(LARGE)
                                .setPassword("secret")
                                .build());

        await().until(() -> addition.isDone() || !hashing.isEmpty());
        assertThat(hashing).isEmpty();
        assertThatThrownBy(addition::get)
                .hasMessageEndingWith("the name has 1048576 bytes; the maximum is 512");
    }

    @Test
    void largeRequestsThatWaitForThePolicyAreBounded() {
        enableAuth();
        keySpace.state(KeySpaceClient.AS_NODE).join();
        var refresh = new CompletableFuture<KeySpaceResponse>();
        List<CompletableFuture<?>> calls = new ArrayList<>();
        try {
            long capacity = HeapBudget.FORWARDED_REQUESTS.bytes() / LARGE.length();
            var large = KeySpaceRequest.newBuilder().setPut(put("key", LARGE)).build();
            for (int i = 0; i <= capacity; i++) {
                calls.add(sendAnonymously(large, refresh));
            }

            assertThat(calls.getFirst()).isNotDone();
            assertThat(calls.getLast()).isCompletedExceptionally();
            assertThatThrownBy(calls.getLast()::join).hasMessageEndingWith("too many requests");
            var small = KeySpaceRequest.newBuilder().setPut(put("key", "value")).build();
            assertThat(sendAnonymously(small, refresh)).isNotDone();
            refresh.completeExceptionally(EtcdError.NO_LEADER.exception());
            assertThatThrownBy(sendAnonymously(large, refresh)::join)
                    .hasMessageEndingWith("no leader");
        } finally {
            refresh.cancel(false);
        }
    }

    private CompletableFuture<?> sendAnonymously(
            KeySpaceRequest request, CompletableFuture<KeySpaceResponse> refresh) {
        return Futures.started(() ->
                keySpace.access().send(request, () -> CallerIdentity.ANONYMOUS, (_, _) -> refresh));
    }
}
