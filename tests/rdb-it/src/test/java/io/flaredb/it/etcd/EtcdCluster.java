package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Three nodes that all serve the default etcd key space. */
final class EtcdCluster implements AutoCloseable {
    private final List<String> addresses =
            Stream.generate(PortAllocator::address).limit(3).toList();
    private final NodeCluster nodes;
    private final FlareDb admin;

    EtcdCluster(Path directory) {
        this(directory, null, List.of());
    }

    /**
     * @param ca the cluster's CA, or null for no TLS
     * @param options further options of every node
     */
    EtcdCluster(Path directory, @Nullable TestCertificates ca, List<String> options) {
        List<NodeSpec> specs =
                IntStream.range(0, addresses.size())
                        .mapToObj(i ->
                                NodeSpec.local(directory.resolve("node-" + i))
                                        .with(Map.of("FLAREDB_ETCD_ADDR", addresses.get(i))))
                        .toList();
        List<String> flags = new ArrayList<>(options);
        List<String> initFlags = List.of();
        FlareDbOptions client = FlareDbOptions.defaults();
        if (ca != null) {
            var root = ca.client("root");
            flags.addAll(ca.node().flags());
            initFlags = root.flags();
            client = client.withCredentials(root.channelCredentials());
        }
        nodes =
                new NodeCluster(directory, specs, flags.toArray(String[]::new))
                        .init(initFlags.toArray(String[]::new));
        admin = nodes.client(client);
        await("three PD members")
                .atMost(FlareProcess.DEADLINE)
                .ignoreExceptions()
                .until(() -> admin.cluster().pdMembers().size() == 3);
    }

    /** Returns the addresses for native clients. */
    String endpoints() {
        return nodes.endpoints();
    }

    List<String> addresses() {
        return addresses;
    }

    /** Kills the node that leads the key space's region, which is the last one, and returns it. */
    @CanIgnoreReturnValue
    Node killLeader() {
        Node leader = leader();
        leader.kill();
        return leader;
    }

    void killAllBut(Node survivor) {
        nodes.nodes().stream().filter(each -> !each.equals(survivor)).forEach(Node::kill);
    }

    /** Starts a node whose peers are lost, and rebuilds the PD but recovers no region. */
    void restartAlone(Node survivor) {
        survivor.launch();
        String lostStores =
                nodes.nodes().stream()
                        .filter(each -> !each.equals(survivor))
                        .map(each -> Long.toString(each.storeId()))
                        .collect(Collectors.joining(",", "--lost-stores=", ""));
        await("a rebuilt PD")
                .atMost(FlareProcess.DEADLINE)
                .until(() ->
                        nodes.cli().run("recover", "pd", lostStores, "--confirm").exitCode() == 0);
    }

    Node leader() {
        long storeId =
                await("a leader")
                        .atMost(FlareProcess.DEADLINE)
                        .ignoreExceptions()
                        .until(
                                () -> admin.cluster().regions().getLast().leaderStoreId().orElse(0),
                                id -> id != 0);
        return nodes.nodeOfStore(storeId);
    }

    int indexOf(Node node) {
        return nodes.nodes().indexOf(node);
    }

    void restartAll() {
        nodes.nodes().forEach(Node::kill);
        nodes.startAll();
    }

    void restartAllBut(Node survivor) {
        List<Node> lost = nodes.nodes().stream().filter(each -> !each.equals(survivor)).toList();
        lost.forEach(Node::launch);
        lost.forEach(each -> assertThat(each.awaitReady()).isEmpty());
    }

    void restart(Node node) {
        nodes.start(node);
    }

    @Override
    public void close() {
        nodes.close();
    }
}
