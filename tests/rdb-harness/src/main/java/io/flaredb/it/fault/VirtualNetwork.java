package io.flaredb.it.fault;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A virtual network that injects partitions and packet loss between the nodes of a cluster. Each
 * node runs in its own network namespace. Packets are dropped silently at the receiver, so
 * established connections stall and are not reset.
 *
 * <pre>
 *  namespace of this JVM            namespaces of the nodes
 *  +-----------------------+        +---------------------+
 *  | clients    bridge ----+--veth--+ eth0  node 0   nft  |
 *  |   nft        |  |     |        +---------------------+
 *  |              |  +-----+--veth--+ eth0  node 1   nft  |
 *  +--------------+--------+        +---------------------+
 * </pre>
 *
 * <p>The host's network is never modified: this JVM must itself be started through {@link
 * #launcher()}. All namespaces are anonymous, so concurrent runs do not interfere. The namespaces,
 * child processes and mounts disappear when the JVM exits, even after {@code kill -9}.
 *
 * <p>Delay and reordering are not supported, because not every kernel has netem.
 *
 * <p>This class is thread-safe.
 */
public final class VirtualNetwork implements AutoCloseable {
    /** The endpoint number of this JVM, in which the clients run. */
    public static final int CLIENT = -1;

    private static final int MAX_NODES = 200;
    private static final String SUBNET = "10.77.0.";
    private static final String BRIDGE = "flare";
    private static final String CLIENT_HOST = SUBNET + "1";
    private static final Pattern DROPPED = Pattern.compile("counter packets (\\d+) ");

    private final List<NetworkNamespace> nodes = new ArrayList<>();

    @GuardedBy("this")
    private final Set<BlockedLink> blockedLinks = new HashSet<>();

    @GuardedBy("this")
    private final Map<Integer, Integer> lossPercents = new HashMap<>();

    @GuardedBy("this")
    private final Map<Integer, Integer> closedPorts = new HashMap<>();

    private record BlockedLink(int from, int to) {}

    private VirtualNetwork() {}

    /**
     * Describes the missing prerequisite, or returns empty if this machine can create a virtual
     * network. May be called from a JVM that was not started through {@link #launcher()}.
     */
    public static Optional<String> missingPrerequisite() {
        String probe =
                "ip link set lo up && ip link add br0 type bridge"
                        + " && ip link add veth0 type veth peer name veth1"
                        + " && nft 'add table ip t; add chain ip t c { type filter hook input priority"
                        + " 0; }; add rule ip t c numgen random mod 100 < 1 counter drop'"
                        + " && command -v nsenter";
        List<String> command = new ArrayList<>(launcher());
        command.addFirst("env"); // makes a missing program an exit code
        command.addAll(List.of("sh", "-c", probe));
        ProcessResult finished = FlareProcess.start(command, Map.of()).awaitExit();
        return finished.exitCode() == 0
                ? Optional.empty()
                : Optional.of(
                        "permission to create network namespaces, iproute2 and nftables: "
                                + finished.stderr());
    }

    /**
     * Returns the command prefix for a JVM that calls {@link #create}. The JVM also gets private
     * PID and mount namespaces, so its child processes and mounts cannot outlive it. Terminate it
     * with SIGKILL, because {@code unshare} ignores SIGTERM.
     */
    public static List<String> launcher() {
        return List.of(
                "unshare",
                "--net",
                "--mount",
                "--pid",
                "--fork",
                "--kill-child",
                "--mount-proc",
                "--",
                "env",
                NetworkNamespace.HOST_NAMESPACE_VARIABLE + "=" + NetworkNamespace.current());
    }

    /**
     * Creates a network that connects the given number of nodes and this JVM. Only one network can
     * exist at a time.
     *
     * @throws IllegalStateException if this JVM was not started through {@link #launcher()}
     */
    public static VirtualNetwork create(int nodes) {
        if (nodes < 1 || nodes > MAX_NODES) {
            throw new IllegalArgumentException(
                    "node count is " + nodes + "; it must be between 1 and " + MAX_NODES);
        }
        if (!NetworkNamespace.isThisProcessIsolated()) {
            throw new IllegalStateException(
                    "this JVM must run in a private network namespace; start it with "
                            + String.join(" ", launcher()));
        }
        VirtualNetwork network = new VirtualNetwork();
        try {
            network.createBridge();
            for (int node = 0; node < nodes; node++) {
                network.addNode(node);
            }
            return network;
        } catch (RuntimeException | Error e) {
            network.close();
            throw e;
        }
    }

    private void createBridge() {
        shell(
                List.of(),
                "ip link set lo up",
                "ip link add %s type bridge".formatted(BRIDGE),
                "ip addr add %s/24 dev %s".formatted(CLIENT_HOST, BRIDGE),
                "ip link set %s up".formatted(BRIDGE));
        createFilterChain(List.of());
    }

    private void addNode(int node) {
        NetworkNamespace namespace = NetworkNamespace.create();
        nodes.add(namespace);
        String bridgePort = BRIDGE + node;
        shell(
                List.of(),
                "ip link add %s type veth peer name eth0 netns %s"
                        .formatted(bridgePort, namespace.pid()),
                "ip link set %s master %s up".formatted(bridgePort, BRIDGE));
        shell(
                namespace.prefix(),
                "ip link set lo up",
                "ip addr add %s/24 dev eth0".formatted(host(node)),
                "ip link set eth0 up");
        createFilterChain(namespace.prefix());
    }

    private static void createFilterChain(List<String> prefix) {
        nft(
                prefix,
                "add table ip flare",
                "add chain ip flare inbound { type filter hook input priority 0; }");
    }

    /** Returns the IP address of a node or of {@link #CLIENT}. */
    public String host(int node) {
        return node == CLIENT ? CLIENT_HOST : SUBNET + (node + 2);
    }

    /** Returns the prefix that runs a command on the node. The command keeps the same PID. */
    public List<String> commandPrefix(int node) {
        return nodes.get(node).prefix();
    }

    /** Drops all packets from one endpoint to another. The reverse direction is not affected. */
    public synchronized void block(int from, int to) {
        blockedLinks.add(new BlockedLink(from, to));
        apply(to);
    }

    /** Partitions a node from all other nodes and from the clients, in both directions. */
    public void isolate(int node) {
        Set<Integer> others = new TreeSet<>(endpoints());
        others.remove(node);
        partition(Set.of(node), others);
    }

    /** Partitions two sets of endpoints from each other, in both directions. */
    public synchronized void partition(Set<Integer> one, Set<Integer> other) {
        for (int left : one) {
            for (int right : other) {
                blockedLinks.add(new BlockedLink(left, right));
                blockedLinks.add(new BlockedLink(right, left));
            }
        }
        Set<Integer> affected = new TreeSet<>(one);
        affected.addAll(other);
        affected.forEach(this::apply);
    }

    /**
     * Restricts each node to its two neighbours in the ring. Has an effect only with four or more
     * nodes.
     */
    public synchronized void ring(List<Integer> ring) {
        for (int i = 0; i < ring.size(); i++) {
            for (int j = 0; j < ring.size(); j++) {
                int distance = Math.floorMod(i - j, ring.size());
                if (distance > 1 && distance < ring.size() - 1) {
                    blockedLinks.add(new BlockedLink(ring.get(i), ring.get(j)));
                }
            }
        }
        ring.forEach(this::apply);
    }

    /**
     * Drops the given percentage (0 to 100) of the packets that a node receives from other nodes.
     */
    public synchronized void setPacketLoss(int node, int percent) {
        if (percent < 0 || percent > 100) {
            throw new IllegalArgumentException(
                    "packet loss is " + percent + "%; it must be between 0 and 100");
        }
        lossPercents.put(node, percent);
        apply(node);
    }

    /** Drops the packets that other hosts send to a node's port. Its outgoing connections work. */
    public synchronized void closePort(int node, int port) {
        closedPorts.put(node, port);
        apply(node);
    }

    /** Removes all partitions and packet loss, and opens all ports. */
    public synchronized void heal() {
        blockedLinks.clear();
        lossPercents.clear();
        closedPorts.clear();
        endpoints().forEach(this::apply);
    }

    /**
     * Returns the number of packets dropped at a node or {@link #CLIENT} since its rules last
     * changed.
     */
    public long droppedPackets(int endpoint) {
        Matcher counter = DROPPED.matcher(nft(prefix(endpoint), "list chain ip flare inbound"));
        long packets = 0;
        while (counter.find()) {
            packets += Long.parseLong(counter.group(1));
        }
        return packets;
    }

    /** Replaces an endpoint's rules in one nftables transaction, so no packet bypasses them. */
    @GuardedBy("this")
    private void apply(int endpoint) {
        List<String> rules = new ArrayList<>();
        rules.add("flush chain ip flare inbound");
        for (BlockedLink cut : blockedLinks) {
            if (cut.to() == endpoint) {
                rules.add(
                        "add rule ip flare inbound ip saddr %s counter drop"
                                .formatted(host(cut.from())));
            }
        }
        if (closedPorts.containsKey(endpoint)) {
            rules.add(
                    "add rule ip flare inbound iifname != lo tcp dport %d counter drop"
                            .formatted(closedPorts.get(endpoint)));
        }
        int loss = lossPercents.getOrDefault(endpoint, 0);
        if (loss > 0) {
            rules.add(
                    ("add rule ip flare inbound iifname != lo ip saddr != %s"
                                    + " numgen random mod 100 < %d counter drop")
                            .formatted(CLIENT_HOST, loss));
        }
        nft(prefix(endpoint), rules.toArray(String[]::new));
    }

    private List<Integer> endpoints() {
        List<Integer> endpoints = new ArrayList<>(List.of(CLIENT));
        for (int node = 0; node < nodes.size(); node++) {
            endpoints.add(node);
        }
        return endpoints;
    }

    private List<String> prefix(int endpoint) {
        return endpoint == CLIENT ? List.of() : commandPrefix(endpoint);
    }

    private static void shell(List<String> prefix, String... commands) {
        run(prefix, "sh", "-e", "-c", String.join("\n", commands));
    }

    private static String nft(List<String> prefix, String... commands) {
        return run(prefix, "nft", String.join("; ", commands));
    }

    private static String run(List<String> prefix, String... command) {
        List<String> line = new ArrayList<>(prefix);
        line.addAll(List.of(command));
        ProcessResult finished = FlareProcess.start(line, Map.of()).awaitExit();
        if (finished.exitCode() != 0) {
            throw new IllegalStateException(line + ": " + finished.stderr());
        }
        return finished.stdout();
    }

    /** Removes the network. Processes that still run on its nodes lose all connectivity. */
    @Override
    public void close() {
        List<String> commands = new ArrayList<>();
        for (int node = 0; node < nodes.size(); node++) {
            nodes.get(node).close();
            commands.add("ip link del %s%d 2>/dev/null || true".formatted(BRIDGE, node));
        }
        commands.add("ip link del %s 2>/dev/null || true".formatted(BRIDGE));
        commands.add("nft delete table ip flare 2>/dev/null || true");
        shell(List.of(), commands.toArray(String[]::new));
    }
}
