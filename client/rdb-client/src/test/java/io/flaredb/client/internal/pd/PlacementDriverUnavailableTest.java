package io.flaredb.client.internal.pd;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.StoreHealth;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.TestPools;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.pd.RegionRoute;
import io.grpc.Status;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The client needs the placement driver only for metadata that it has not cached. */
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class PlacementDriverUnavailableTest extends SingleStoreFixture {
    @Test
    void reportsUnreachablePlacementDriver() {
        placementServer.stop();

        assertThat(expired(() -> db.raw().get(KEY)))
                .isInstanceOf(UnavailableException.class)
                .hasMessage(
                        "placement driver at "
                                + placementServer.address()
                                + " cannot be reached: connection refused"
                                + " (gave up after 30 s)");
    }

    @Test
    void explainsAnUnknownOutcomeByTheAttemptThatWasSent() {
        db.cluster().clusterId(); // opens the connection
        FlareDb client = shortTimeoutClient();
        var change =
                CompletableFuture.runAsync(
                        () -> client.cluster().setReplicas(3), task -> new Thread(task).start());
        await().until(() -> placement.changes.get() > 0);

        placementServer.stop();

        assertThatThrownBy(change::join)
                .cause()
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageStartingWith(
                        "the number of replicas may have been changed: placement driver at "
                                + placementServer.address())
                .hasMessageNotContainingAny("cannot be reached", "was not contacted")
                .hasMessageContaining("gave up after 3 s");
    }

    @Test
    void reportsUnknownHost() {
        try (FlareDb client = FlareDb.connect("no-such-host.invalid:2379", SHORT_TIMEOUT)) {
            assertThatThrownBy(() -> client.cluster().clusterId())
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageStartingWith("placement driver at no-such-host.invalid:2379");
        }
    }

    @Test
    void reportsNonGrpcServerAsUnavailable() throws Exception {
        try (ServerSocket garbage = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Thread serverThread = new Thread(() -> sendGarbage(garbage));
            serverThread.start();
            String address = "127.0.0.1:" + garbage.getLocalPort();
            try (FlareDb client = FlareDb.connect(address, SHORT_TIMEOUT)) {
                assertThatThrownBy(() -> client.cluster().clusterId())
                        .isInstanceOf(UnavailableException.class)
                        .hasMessageStartingWith("placement driver at " + address);
            }
            garbage.close();
            serverThread.join();
        }
    }

    private static void sendGarbage(ServerSocket listening) {
        while (!listening.isClosed()) {
            try (Socket socket = listening.accept()) {
                socket.getOutputStream().write("SSH-2.0-OpenSSH_9.2\r\n".getBytes(US_ASCII));
            } catch (IOException e) {
                // either side has closed the connection
            }
        }
    }

    @Test
    void waitsForAClusterThatHasNoStoreYet() {
        var routes = placement.routes;
        placement.routes = List.of();

        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        await().until(() -> placement.lookups.get() >= 2);
        placement.routes = routes;

        put.join();
        assertThat(store.raw).containsEntry(KEY, VALUE);
    }

    @Test
    void waitsForAStoreThatHasNoAddressYet() {
        placement.everythingOn("");

        CompletableFuture<Void> put = db.raw().async().put(KEY, VALUE);
        await().until(() -> placement.lookups.get() >= 2);
        placement.everythingOn(storeServer.address());

        put.join();
        assertThat(store.raw).containsEntry(KEY, VALUE);
    }

    @Test
    void reportsClusterWithoutStores() {
        placement.routes = List.of();

        assertThat(expired(() -> db.raw().get(KEY)))
                .isInstanceOf(UnavailableException.class)
                .hasMessage("cluster 77 has no store yet (gave up after 30 s)");
    }

    @Test
    void usesCachedRoutesWhilePlacementDriverIsDown() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();

        db.raw().put(KEY, Bytes.utf8("w"));
        assertThat(db.raw().get(KEY)).contains(Bytes.utf8("w"));
        assertThat(db.raw().batchGet(List.of(KEY))).hasSize(1);
    }

    @Test
    void keepsRouteWhenReadFailsAndPlacementDriverIsDown() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();
        store.then(new Step.Fail(Status.UNAVAILABLE), new Step.Fail(Status.UNAVAILABLE));

        assertThat(db.raw().get(KEY)).contains(VALUE);
    }

    @Test
    void reportsStoreFailureWhenBothAreDown() {
        db.raw().put(KEY, VALUE);
        placementServer.stop();
        storeServer.stop();

        for (int i = 0; i < 3; i++) {
            assertThat(expired(() -> db.raw().get(KEY)))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageStartingWith("store 1 at " + storeServer.address());
        }
    }

    @Test
    void findsStoreRestartedAtNewAddress() {
        db.raw().put(KEY, VALUE);
        storeServer.stop();
        try (ScriptedServer elsewhere = ScriptedServer.start(store)) {
            placement.everythingOn(elsewhere.address());

            assertThat(db.raw().get(KEY)).contains(VALUE);
        }
    }

    @Test
    void coalescesConcurrentLookups() {

        List<CompletableFuture<Optional<Bytes>>> gets =
                java.util.stream.IntStream.range(0, 100)
                        .mapToObj(i -> db.raw().async().get(Bytes.utf8("key" + i)))
                        .toList();
        gets.forEach(CompletableFuture::join);

        assertThat(placement.lookups).hasValue(1);
    }

    @Test
    void waitsForSharedRouteLookupOnlyUntilOwnDeadline() {
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                RetryLoop retry = new RetryLoop(timer)) {
            PlacementClient driver = new PlacementClient(connection(channels, timer), retry);
            driver.clusterId(Deadline.after(Duration.ofSeconds(30))).join();
            RegionLocator locator = new RegionLocator(driver, new StoreHealth(System::nanoTime));
            placement.hangs = () -> true;

            locator.find(KEY, deadlines.after(Duration.ofDays(1)));

            assertThatThrownBy(locator.find(KEY, Deadline.after(Duration.ofMillis(50)))::join)
                    .cause()
                    .isInstanceOf(RetryableException.class)
                    .hasMessage(driver.name() + " has not responded")
                    // its own timeout, not that of the shared lookup
                    .hasCauseInstanceOf(TimeoutException.class);
        }
    }

    @Test
    void waitsForSharedClusterIdLookupOnlyUntilOwnDeadline() {
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                RetryLoop retry = new RetryLoop(timer)) {
            PlacementClient driver = new PlacementClient(connection(channels, timer), retry);
            placement.hangs = () -> true;
            var longRunning = driver.clusterId(Deadline.after(Duration.ofDays(1)));

            var other = driver.route(KEY, Deadline.after(Duration.ofMillis(50)));

            assertThat(other)
                    .failsWithin(LONG_TIMEOUT.timeout())
                    .withThrowableOfType(ExecutionException.class); // it has failed
            assertThat(longRunning).isNotDone();
        }
    }

    @Test
    void retriesOnNewConnectionAfterTimeout() {
        for (Function<FlareDb, Object> query :
                List.<Function<FlareDb, Object>>of(
                        client -> client.cluster().clusterId(),
                        client -> client.cluster().stores(),
                        client -> client.cluster().regions())) {
            try (FlareDb client = connect(LONG_TIMEOUT)) {
                client.tso().next(); // opens the connection
                deadlines.hedge();
                int deadConnection = placementServer.connections.get();
                placement.hangs = () -> placementServer.connections.get() == deadConnection;

                assertThat(query.apply(client)).isNotNull();
                deadlines.reset();
                placement.hangs = () -> false;
            }
        }
    }

    private PdConnection connection(ChannelPool channels, Timer timer) {
        return new PdConnection(
                List.of(HostAndPort.parseReachable(placementServer.address())), channels, timer);
    }

    @Test
    void rejectsDifferentCluster() {
        db.raw().put(KEY, VALUE);
        placement.clusterId = 78;
        storeServer.stop(); // forces another lookup

        assertThatThrownBy(() -> db.raw().get(KEY))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("this is cluster 78");
        assertThatThrownBy(() -> db.cluster().stores())
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage(
                        "placement driver at "
                                + placementServer.address()
                                + " belongs to cluster 78, but this client is bound to cluster 77");
    }

    /** A placement driver that starts before its disk is mounted creates a new, empty cluster. */
    @Test
    void acceptsDifferentClusterIfFirstWasEmpty() {
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                RetryLoop retry = new RetryLoop(timer)) {
            PdConnection connection = connection(channels, timer);
            PlacementClient driver = new PlacementClient(connection, retry);
            PdAdmin admin = new PdAdmin(connection, driver);
            List<RegionRoute> routes = placement.routes;
            placement.clusterId = 78;
            placement.routes = List.of();
            assertThatThrownBy(driver.route(KEY, Deadline.after(Duration.ofSeconds(30)))::join)
                    .hasMessageContaining("cluster 78 has no store yet");
            assertThat(admin.stores(Deadline.after(Duration.ofSeconds(30)))).isNotNull();

            placement.clusterId = 77;
            placement.routes = routes;

            assertThat(driver.route(KEY, Deadline.after(Duration.ofSeconds(30))).join())
                    .isEqualTo(routes.get(0));
        }
    }

    @Test
    void rejectsDifferentClusterAfterLookupByRegionId() {
        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext();
                RetryLoop retry = new RetryLoop(timer)) {
            PdConnection connection = connection(channels, timer);
            PlacementClient driver = new PlacementClient(connection, retry);
            PdAdmin admin = new PdAdmin(connection, driver);
            driver.routeOfRegion(1, Deadline.after(Duration.ofSeconds(30))).join();

            placement.clusterId = 78;

            assertThatThrownBy(() -> admin.stores(Deadline.after(Duration.ofSeconds(30))))
                    .hasMessageContaining("belongs to cluster 78");
        }
    }

    @Test
    void reportsAddressThatIsNotAPlacementDriver() {
        try (FlareDb client = FlareDb.connect(storeServer.address(), LONG_TIMEOUT)) {
            assertThatThrownBy(() -> client.raw().get(KEY))
                    .isInstanceOf(RequestRejectedException.class)
                    .hasMessageContaining("placement driver at " + storeServer.address())
                    .hasMessageContaining("check that it is a FlareDB server");
        }
    }

    @Test
    void describesTheCluster() {
        assertThat(db.cluster().clusterId()).isEqualTo(77);
        assertThat(db.cluster().stores())
                .singleElement()
                .satisfies(info -> {
                    assertThat(info.address()).isEqualTo(storeServer.address());
                    assertThat(info.stats().orElseThrow().writable()).isTrue();
                });
        assertThat(db.cluster().regions())
                .singleElement()
                .satisfies(info -> {
                    assertThat(info.leaderStoreId()).hasValue(1);
                    assertThat(info.appliedIndex()).isEqualTo(12);
                    assertThat(info.approximateSizeBytes()).isEqualTo(345);
                });
    }
}
