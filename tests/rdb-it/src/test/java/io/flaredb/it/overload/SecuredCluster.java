package io.flaredb.it.overload;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Permission;
import io.flaredb.it.overload.KeyGroup.Api;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.TlsChannelCredentials;
import java.io.IOException;
import java.net.http.HttpClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;

/** Nodes with TLS, an etcd port and a console. Each user may access the prefix of its name. */
final class SecuredCluster implements AutoCloseable {
    private static final String ETCD_ADDRESS = "FLAREDB_ETCD_ADDR";
    private static final String HTTP_ADDRESS = "FLAREDB_HTTP_ADDR";
    private static final Pattern PEAK_KIB = Pattern.compile("VmHWM:\\s+(\\d+)");
    private static final long MAX_RESIDENT_MIB = 2_560;

    private final TestCertificates certificates;
    private final NodeCluster nodes;
    private final Map<String, TestCertificates.Identity> users = new HashMap<>();
    private final Map<String, ManagedChannel> channels = new ConcurrentHashMap<>();

    SecuredCluster(Path directory, int size) {
        certificates = new TestCertificates(directory);
        List<NodeSpec> specs =
                IntStream.range(0, size)
                        .mapToObj(i ->
                                NodeSpec.local(directory.resolve("node-" + i)).with(environment()))
                        .toList();
        nodes =
                new NodeCluster(
                        directory, specs, certificates.node().flags().toArray(String[]::new));
    }

    /** Selects the collector of production, which determines the use of the heap. */
    private static Map<String, String> environment() {
        return Map.of(
                ETCD_ADDRESS,
                PortAllocator.address(),
                HTTP_ADDRESS,
                PortAllocator.address(),
                NodeSpec.JAVA_OPTS,
                "-Xmx512m -XX:-UseSerialGC -XX:+UseG1GC");
    }

    void init(String... userNames) {
        users.put("root", certificates.client("root"));
        List<String> options = new ArrayList<>(identity("root").flags());
        options.addAll(List.of("--replicas=" + nodes().size(), "--pd-members=" + nodes().size()));
        nodes.init(options.toArray(String[]::new));
        var auth = client("root").auth();
        for (String user : userNames) {
            users.put(user, certificates.client(user));
            auth.createRole(user);
            auth.grant(user, Permission.READ, Bytes.utf8(user + "/"));
            auth.grant(user, Permission.WRITE, Bytes.utf8(user + "/"));
            auth.createUser(user, user);
        }
    }

    List<Node> nodes() {
        return nodes.nodes();
    }

    FlareDb client(String user) {
        return nodes.client(
                FlareDbOptions.defaults()
                        .withCredentials(identity(user).channelCredentials())
                        .withTimeout(Duration.ofMinutes(1)));
    }

    ManagedChannel channel(String user, Node node, Api api) {
        String address = api == Api.ETCD ? etcdAddress(node) : node.spec().address();
        return channels.computeIfAbsent(
                user + "@" + address,
                _ ->
                        Grpc.newChannelBuilder(address, identity(user).channelCredentials())
                                .maxInboundMessageSize(Integer.MAX_VALUE)
                                .build());
    }

    HttpClient newHttpClient(String user) throws GeneralSecurityException {
        var credentials = (TlsChannelCredentials) identity(user).channelCredentials();
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                credentials.getKeyManagers().toArray(KeyManager[]::new),
                credentials.getTrustManagers().toArray(TrustManager[]::new),
                null);
        return HttpClient.newBuilder().sslContext(tls).version(HttpClient.Version.HTTP_1_1).build();
    }

    static String etcdAddress(Node node) {
        return Objects.requireNonNull(node.spec().environment().get(ETCD_ADDRESS));
    }

    static String httpAddress(Node node) {
        return Objects.requireNonNull(node.spec().environment().get(HTTP_ADDRESS));
    }

    private TestCertificates.Identity identity(String user) {
        return Objects.requireNonNull(users.get(user));
    }

    void assertAlive() {
        for (Node node : nodes()) {
            String log = node.stderr();
            assertThat(node.isRunning() && !log.contains("MemoryError"))
                    .withFailMessage(() -> node + " has failed:\n" + log)
                    .isTrue();
        }
    }

    /** Checks the peak of the resident memory, which includes RocksDB's. Only Linux reports it. */
    void assertMemoryIsBounded() throws IOException {
        for (Node node : nodes()) {
            Path status = Path.of("/proc", Long.toString(node.handle().pid()), "status");
            Matcher peak = PEAK_KIB.matcher(Files.exists(status) ? Files.readString(status) : "");
            if (peak.find()) {
                assertThat(Long.parseLong(peak.group(1)) >> 10)
                        .as("the resident MiB of %s", node)
                        .isLessThan(MAX_RESIDENT_MIB);
            }
        }
    }

    void killAndRestart() {
        nodes().forEach(Node::kill);
        nodes.startAll();
        channels.values().forEach(ManagedChannel::resetConnectBackoff);
    }

    @Override
    public void close() {
        channels.values().forEach(ManagedChannel::shutdownNow);
        nodes.close();
    }
}
