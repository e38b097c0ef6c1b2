package io.flaredb.cli.auth;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.auth.Permission;
import io.flaredb.server.StoreServer;
import io.flaredb.testfaults.TcpProxy;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A user has cached the route of a region that has since been split at a hidden key. */
class OutdatedRouteTest {

    private static final Bytes READABLE = utf8("a/1");
    private static final Bytes HIDDEN = utf8("w/z");

    @Test
    void batchIsNotResolvedByItsFirstRegion(@TempDir Path directory) throws Exception {
        try (var cluster = new SecuredStores(directory)) {
            long left =
                    cluster.addStore("left", new SimpleMeterRegistry()).node().identity().storeId();
            FlareDb root = cluster.connect("root");
            FlareDb writer = connectWriter(cluster, root);
            Cluster admin = root.cluster();
            admin.schedulers().forEach(each -> admin.pauseScheduler(each.name()));
            long region = admin.splitRegion(utf8("w/m"));
            StoreServer right = cluster.addStore("right", new SimpleMeterRegistry());
            admin.addPeer(region, right.node().identity().storeId());
            admin.transferLeader(region, right.node().identity().storeId());
            admin.removePeer(region, left);
            right.close();

            var unknown =
                    catchThrowableOfType(
                            OutcomeUnknownException.class,
                            () ->
                                    writer.raw()
                                            .batchPut(Map.of(READABLE, READABLE, HIDDEN, HIDDEN)));

            cluster.addStore("right", new SimpleMeterRegistry());
            assertThat(await().ignoreExceptions().until(unknown::resolve, _ -> true))
                    .isEqualTo(
                            new WriteOutcome.PartiallyWritten(List.of(READABLE), List.of(HIDDEN)));
            assertThat(root.raw().batchGet(List.of(READABLE, HIDDEN))).containsOnlyKeys(READABLE);
        }
    }

    @Test
    void batchFromBeforeTheSplitIsResolved(@TempDir Path directory) throws Exception {
        try (var proxy = new TcpProxy();
                var cluster = new SecuredStores(directory)) {
            cluster.addStoreBehind(proxy, "only");
            FlareDb root = cluster.connect("root");
            FlareDb writer = connectWriter(cluster, root);
            Map<Bytes, Bytes> batch = Map.of(utf8("w/a"), HIDDEN, HIDDEN, HIDDEN);
            proxy.suspendConnections();
            proxy.stallAfter(0);
            var unknown =
                    catchThrowableOfType(
                            OutcomeUnknownException.class, () -> writer.raw().batchPut(batch));
            proxy.stallAfter(Long.MAX_VALUE);
            proxy.disconnect();

            root.cluster().splitRegion(utf8("w/m"));

            assertThat(await().ignoreExceptions().until(unknown::resolve, _ -> true))
                    .isInstanceOf(WriteOutcome.NotApplied.class);
            assertThat(root.raw().batchGet(List.copyOf(batch.keySet()))).isEmpty();
        }
    }

    /** Returns a client that has cached the route of the only region. */
    private static FlareDb connectWriter(SecuredStores cluster, FlareDb root) {
        root.auth().createRole("writer");
        root.auth().grant("writer", Permission.ADMIN, utf8("a/"));
        root.auth().grant("writer", Permission.WRITE, utf8("w/"));
        root.auth().createUser("writer", "writer");
        FlareDb writer = cluster.connect("writer", Duration.ofSeconds(3));
        await().ignoreExceptions().untilAsserted(() -> writer.raw().delete(HIDDEN));
        return writer;
    }
}
