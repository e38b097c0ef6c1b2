package io.flaredb.it.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.Cluster;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * A cluster of {@code flaredb node} processes, which keep their addresses across restarts. Nodes
 * are indexed from 0; use {@link Node} to kill, stop, pause or wipe one.
 *
 * <p>This class is not thread-safe.
 */
public final class NodeCluster implements AutoCloseable {
    private final Path directory;
    private final String endpoints;
    private final List<String> arguments = new ArrayList<>();
    private final List<Node> nodes = new ArrayList<>();
    private final List<FlareDb> clients = new ArrayList<>();

    /**
     * Creates a cluster on loopback addresses without starting it.
     *
     * @param directory the parent of the data directories and log files
     * @param options additional command-line options for every node
     */
    public NodeCluster(Path directory, int nodes, String... options) {
        this(
                directory,
                IntStream.range(0, nodes)
                        .mapToObj(i -> NodeSpec.local(directory.resolve("node-" + i)))
                        .toList(),
                options);
    }

    /** Creates a cluster with the given settings without starting it. */
    public NodeCluster(Path directory, List<NodeSpec> specs, String... options) {
        this.directory = directory;
        this.endpoints = specs.stream().map(NodeSpec::address).collect(Collectors.joining(","));
        arguments.addAll(List.of("node", "--join", endpoints, "--block-cache-size=32MiB"));
        arguments.addAll(List.of(options));
        specs.forEach(spec -> nodes.add(newNode(nodes.size(), spec)));
    }

    private Node newNode(int index, NodeSpec spec, String... options) {
        List<String> all = new ArrayList<>(arguments);
        all.addAll(List.of(options));
        String name = "node-" + index;
        return new Node(name, spec, all, directory.resolve(name + ".log"));
    }

    /**
     * Starts the nodes, runs {@code flaredb init} and waits until all are ready. Closes the cluster
     * if that fails.
     *
     * @param initOptions for example {@code --initial-regions=g,p}
     */
    public NodeCluster init(String... initOptions) {
        try {
            nodes.forEach(Node::launch);
            List<String> init = new ArrayList<>(List.of("init", "--timeout=2m"));
            init.addAll(List.of(initOptions));
            ProcessResult result = cli().run(init.toArray(String[]::new));
            if (result.exitCode() != 0) {
                throw new IllegalStateException("init failed: " + result + "\n" + this);
            }
            nodes.forEach(NodeCluster::awaitReady);
            return this;
        } catch (RuntimeException | Error e) {
            close();
            throw e;
        }
    }

    /** Starts all stopped nodes concurrently and waits until they are ready. */
    public void startAll() {
        List<Node> stopped = nodes.stream().filter(node -> !node.isStarted()).toList();
        stopped.forEach(Node::launch);
        stopped.forEach(NodeCluster::awaitReady);
    }

    /** Starts a stopped node and waits until it is ready, which requires a PD quorum. */
    public void start(Node node) {
        node.launch();
        awaitReady(node);
    }

    /** Starts a further node with additional options, and waits until it is ready. */
    public Node add(String... options) {
        Node node =
                newNode(
                        nodes.size(),
                        NodeSpec.local(directory.resolve("node-" + nodes.size())),
                        options);
        nodes.add(node);
        start(node);
        return node;
    }

    /** Wipes a stopped node and starts it with {@code --replace}. Returns its successor. */
    public Node replace(Node lost) {
        lost.wipe();
        int index = nodes.indexOf(lost);
        Node node = newNode(index, lost.spec(), "--replace");
        nodes.set(index, node);
        start(node);
        return node;
    }

    private static void awaitReady(Node node) {
        node.awaitReady()
                .ifPresent(result -> {
                    throw new IllegalStateException(
                            node + " exited before it was ready: " + result);
                });
    }

    public Node node(int index) {
        return nodes.get(index);
    }

    public List<Node> nodes() {
        return List.copyOf(nodes);
    }

    /** Returns the node that has the given store ID. */
    public Node nodeOfStore(long storeId) {
        return nodes.stream().filter(node -> node.storeId() == storeId).findFirst().orElseThrow();
    }

    /** Returns a node's response to GetClusterInfo, or empty if it does not respond in time. */
    public static Optional<GetClusterInfoResponse> clusterInfo(Node node) {
        return clusterInfo(node, InsecureChannelCredentials.create());
    }

    /** Like {@link #clusterInfo(Node)}, for a node that requires credentials. */
    public static Optional<GetClusterInfoResponse> clusterInfo(
            Node node, ChannelCredentials credentials) {
        return Optional.ofNullable(
                OneShotCall.start(
                                HostAndPort.parse(node.spec().address()),
                                credentials,
                                PlacementDriverGrpc.getGetClusterInfoMethod(),
                                GetClusterInfoRequest.getDefaultInstance(),
                                Duration.ofSeconds(2))
                        .await());
    }

    /** Waits until a node reports that it leads the PD, and returns that node. */
    public Node awaitPdLeader() {
        return await("a PD leader")
                .atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .until(
                        () ->
                                nodes.stream()
                                        .filter(node -> node.isRunning() && leadsPd(node))
                                        .findFirst(),
                        Optional::isPresent)
                .orElseThrow();
    }

    private static boolean leadsPd(Node node) {
        return clusterInfo(node)
                .filter(info ->
                        info.hasResponder() && info.getResponder().getId() == info.getLeaderId())
                .isPresent();
    }

    /** Makes a node the leader of the PD and of all regions. */
    public static void makeLeader(FlareDb admin, Node node) {
        Cluster cluster = admin.cluster();
        await(node + " to lead")
                .atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .until(() -> {
                    cluster.regions()
                            .forEach(region -> cluster.transferLeader(region.id(), node.storeId()));
                    cluster.pdMembers().stream()
                            .filter(member -> member.address().equals(node.spec().address()))
                            .forEach(member -> cluster.transferPdLeader(member.id()));
                    return leaderships(admin, node) == cluster.regions().size() + 1;
                });
    }

    /** Waits until the node leads nothing, and the health check reports its impairment. */
    public static void awaitEviction(FlareDb admin, Node node, String impairment) {
        String message = node.spec().address() + " avoids leadership: " + impairment;
        await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(FlareDbException.class)
                .untilAsserted(() -> {
                    assertThat(leaderships(admin, node)).as("groups that %s leads", node).isZero();
                    assertThat(admin.cluster().health().warnings())
                            .anyMatch(warning -> warning.contains(message));
                    assertThat(node.stderr()).contains(message);
                });
    }

    private static long leaderships(FlareDb admin, Node node) {
        return admin.cluster().regions().stream()
                        .filter(region -> region.leaderStoreId().orElse(0) == node.storeId())
                        .count()
                + admin.cluster().pdMembers().stream()
                        .filter(member ->
                                member.leader() && member.address().equals(node.spec().address()))
                        .count();
    }

    /** Returns the addresses of the initial nodes, separated by commas. */
    public String endpoints() {
        return endpoints;
    }

    public Cli cli() {
        return new Cli(endpoints);
    }

    /** Creates a client with default options, which is closed when the cluster is closed. */
    public FlareDb client() {
        return client(FlareDbOptions.defaults());
    }

    /** Creates a client that is closed when the cluster is closed. */
    public FlareDb client(FlareDbOptions options) {
        FlareDb client = FlareDb.connect(endpoints, options);
        clients.add(client);
        return client;
    }

    /** Returns the logs of the running nodes, for use in failure messages. */
    @Override
    public String toString() {
        return nodes.stream()
                .map(node -> node + ":\n" + node.stderr())
                .collect(Collectors.joining("\n"));
    }

    @Override
    public void close() {
        clients.forEach(FlareDb::close);
        nodes.forEach(Node::close);
    }
}
