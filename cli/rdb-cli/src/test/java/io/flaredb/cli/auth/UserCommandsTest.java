package io.flaredb.cli.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.auth.DeleteUserRequest;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.flaredb.testlog.PortAllocator;
import io.grpc.StatusException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs the user and role commands against a placement driver and a separate store, both with TLS.
 */
class UserCommandsTest {
    private static final Duration NO_HEARTBEATS = Duration.ofMinutes(1);
    private static final Duration FREQUENT_HEARTBEATS = Duration.ofMillis(100);

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<Throwable> fatal = new ConcurrentLinkedQueue<>();
    private TestCertificates certificates;
    private Identity node;
    private Identity root;
    private PlacementDriverServer pd;

    @SuppressWarnings("NullAway.Init") // set by listen
    private StoreServer store;

    @SuppressWarnings("NullAway.Init") // set by listen
    private AccessControl storeAccess;

    @TempDir Path directory;

    @BeforeEach
    void startPd() {
        certificates = new TestCertificates(directory.resolve("certs"));
        node = certificates.node();
        root = certificates.client("root");
        pd =
                open(
                        PlacementDriverServer.start(
                                newAddress(),
                                directory.resolve("pd"),
                                PdOptions.defaults().withEnvironment(environment()),
                                fatal::add));
    }

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable server : opened.reversed()) {
            server.close();
        }
        assertThat(fatal).isEmpty();
    }

    @Test
    void changeIsInForceOnTheStoreWhenTheCommandReturns() throws Exception {
        listen(newAddress(), NO_HEARTBEATS).join();
        succeed("role create app");
        succeed("role grant app --prefix app/ --permission read,write");
        succeed("user create alice --role app");
        String token = succeed("user token create alice --ttl 90d").strip();
        String id = token.split("_")[1];

        assertThat(withToken(token, "raw put app/a 1").err()).isEmpty();
        assertThat(withToken(token, "raw put other 1").exitCode()).isEqualTo(7);
        assertThat(withToken(token, "user list").exitCode()).isEqualTo(7);
        assertThat(withToken(token, "user whoami").out())
                .isEqualTo(
                        """
                        alice

                        ROLE  PERMISSION  PREFIX
                        app   read        "app/"
                        app   write       "app/"
                        """);
        assertThat(succeed("user list"))
                .isEqualTo(
                        """
                        USER   ROLES              TOKENS
                        alice  app                1
                        root   (all permissions)  0
                        """);
        assertThat(succeed("user show alice")).contains("app/", id).doesNotContain(token);
        assertThat(succeed("user token list -o json"))
                .startsWith("{\"tokens\":[{\"id\":\"" + id)
                .contains("\"expired\":false");
        assertThat(
                        pd.node()
                                .leader()
                                .policyAdmin()
                                .describe()
                                .getPolicy()
                                .getUsers(0)
                                .getTokens(0)
                                .getSha256())
                .isEmpty();

        succeed("role revoke app --prefix app/ --permission write");
        assertThat(withToken(token, "raw put app/a 2").exitCode()).isEqualTo(7);
        assertThat(withToken(token, "raw get app/a").out()).isEqualTo("1\n");
        assertThat(succeed("role show app -o json"))
                .isEqualTo(
                        "{\"name\":\"app\",\"grants\":[{\"permission\":\"read\",\"prefix\":\"app/\"}]}\n");

        succeed("user token revoke " + id);
        assertThatThrownBy(() -> userAtStore(token)).hasMessageContaining("revoked");
        assertThat(withToken(token, "user whoami").exitCode()).isEqualTo(7);
    }

    @Test
    void administratorListsAndRevokesTheLeasesOfADeletedUser() throws Exception {
        listen(newAddress(), FREQUENT_HEARTBEATS).join();
        succeed("user create alice");
        String token = succeed("user token create alice").strip();
        String own = succeed("lease grant --ttl 100h").strip();
        String lease = withToken(token, "lease grant --ttl 100h").out().strip();
        succeed("cas batch --put attached 0 v --put detached 0 v --lease " + lease);
        succeed("cas put attached new --expect any --keep-ttl");
        succeed("cas put detached new --expect any");
        assertThat(withToken(token, "lease list").exitCode()).isEqualTo(7);
        assertThat(withToken(token, "lease revoke-all --user root").exitCode()).isEqualTo(7);
        succeed("user delete alice");

        assertThat(succeed("lease list --user alice"))
                .matches(lease + "\tttl 360000s\tremaining \\S+\towner alice\n");
        assertThat(asRoot("lease revoke-all --user=").exitCode()).isEqualTo(2);
        assertThat(succeed("lease revoke-all --user alice")).isEqualTo("1\n");

        assertThat(succeed("lease list -o json"))
                .contains(own)
                .endsWith("\"owner\":\"root\"}],\"count\":1}\n");
        assertThat(succeed("cas scan")).startsWith("detached").hasLineCount(1);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "role grant app --permission admin",
                "role grant app --permission admin --prefix=",
                "role grant app --permission admin --prefix a --all",
                "role grant app --permission own --all",
                "user token create root --ttl 0s"
            })
    void rejectsAmbiguousArguments(String command) {
        assertThat(asRoot(command).err()).containsAnyOf("give either --prefix", "is not ");
    }

    @Test
    void storeCatchesUpAfterMissedChanges() throws Exception {
        listen(newAddress(), FREQUENT_HEARTBEATS).join();
        close(store);
        CliRun missed = asRoot("user create alice");
        assertThat(missed.exitCode()).isZero();
        assertThat(missed.err()).contains(store.address() + " did not confirm it");
        String token = succeed("user token create alice").strip();

        listen(store.address(), FREQUENT_HEARTBEATS).join();
        assertThat(userAtStore(token)).isEqualTo("alice");

        // This change is not pushed.
        pd.node()
                .leader()
                .policyAdmin()
                .change(DeleteUserRequest.newBuilder().setUser("alice").build(), 0, "");
        await().atMost(InProcessDaemon.DEADLINE)
                .untilAsserted(() ->
                        assertThatThrownBy(() -> userAtStore(token))
                                .hasMessageContaining("revoked"));
    }

    @Test
    void policySurvivesAStoreRestartWithoutThePdAndARebuildOfThePd() throws Exception {
        listen(newAddress(), NO_HEARTBEATS).join();
        succeed("user create alice");
        String token = succeed("user token create alice").strip();
        close(store);
        close(pd);

        pd =
                open(
                        PlacementDriverServer.start(
                                ServerAddress.of(newAddress()),
                                directory.resolve("new"),
                                List.of(pd.address()),
                                PdOptions.defaults().withEnvironment(environment()),
                                fatal::add));
        listen(store.address(), NO_HEARTBEATS);
        assertThat(userAtStore(token)).isEqualTo("alice");

        assertThat(asRoot("recover pd --confirm --stores " + store.address()).out())
                .contains("The new PD is running");
        store.join();
        assertThat(withToken(token, "user whoami").out()).isEqualTo("alice\n");
        succeed("user delete alice");
        assertThatThrownBy(() -> userAtStore(token)).hasMessageContaining("revoked");
    }

    @Test
    void administratorRestoresUsersRolesAndTokens() throws Exception {
        listen(newAddress(), NO_HEARTBEATS).join();
        succeed("role create app");
        succeed("role grant app --all --permission read,write");
        succeed("user create alice --role app");
        String alice = succeed("user token create alice").strip();
        succeed("raw put k v");
        Path backup = directory.resolve("backup");
        assertThat(withToken(alice, "backup create " + backup).exitCode()).isEqualTo(7);
        succeed("backup create " + backup);
        succeed("raw delete k");
        assertThat(withToken(alice, "backup restore " + backup).exitCode()).isEqualTo(7);
        succeed("user delete alice");
        succeed("role grant app --all --permission admin"); // the backup replaces this role
        succeed("user create carol --role app");
        String carol = succeed("user token create carol").strip();

        assertThat(withToken(carol, "backup restore " + backup).err()).isEmpty();

        assertThat(withToken(alice, "raw get k").out()).isEqualTo("v\n");
        assertThat(withToken(alice, "user list").exitCode()).isEqualTo(7);
        assertThat(withToken(carol, "user list").out()).contains("alice", "restore-admin");
    }

    private String userAtStore(String token) throws StatusException {
        return storeAccess.authenticate(null, "Bearer " + token).name();
    }

    private String succeed(String command) {
        CliRun run = asRoot(command);
        assertThat(run.exitCode()).as(run.err()).isZero();
        return run.out();
    }

    private CliRun asRoot(String command) {
        return CliRun.words(
                command + " --timeout 30s --endpoints " + pd.address(),
                root.flags().toArray(String[]::new));
    }

    private CliRun withToken(String token, String command) throws IOException {
        Path file = Files.writeString(directory.resolve("token"), token);
        return CliRun.words(
                command + " --timeout 30s --endpoints " + pd.address(),
                "--tls-ca=" + certificates.ca(),
                "--token-file=" + file);
    }

    private ServerEnvironment environment() {
        return ServerEnvironment.DEFAULT.withCredentials(
                node.serverCredentials(), node.channelCredentials());
    }

    private StoreServer listen(HostAndPort address, Duration heartbeatInterval) {
        // The fast clock shortens the wait for a sustained outage of the PD.
        long startNanos = System.nanoTime();
        ServerEnvironment environment =
                environment()
                        .withClock(
                                new TimeSource(
                                        System::currentTimeMillis,
                                        () -> 50 * (System.nanoTime() - startNanos)));
        storeAccess = environment.accessControl();
        store =
                open(
                        StoreServer.listen(
                                directory.resolve("store"),
                                ServerAddress.of(address),
                                List.of(pd.address()),
                                StoreOptions.defaults()
                                        .withHeartbeatInterval(heartbeatInterval)
                                        .withEnvironment(environment),
                                List.of(),
                                fatal::add));
        return store;
    }

    private <T extends AutoCloseable> T open(T server) {
        opened.add(server);
        return server;
    }

    private void close(AutoCloseable server) throws Exception {
        opened.remove(server);
        server.close();
    }

    /** Returns an address at which a server can restart. */
    private static HostAndPort newAddress() {
        return HostAndPort.parse(PortAllocator.address());
    }
}
