// The program of full-size.sh. Arguments: the launcher, the data directory, the log directory, MiB.

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.snapshot.Snapshot;

static final int VALUE_BYTES = 4_096;
static final int BATCH_KEYS = 256;
static final int MAX_BATCH_TRIES = 20;
static final int THREADS = 4;
static final List<Bytes> ACCOUNTS =
        IntStream.range(0, 256).mapToObj(i -> Bytes.utf8("%02x/account".formatted(i))).toList();

/** The results of one phase. */
static final class Phase {
    final Queue<Long> transferMillis = new ConcurrentLinkedQueue<>();
    final Queue<Long> snapshotMillis = new ConcurrentLinkedQueue<>();
    final Map<String, Integer> failures = new ConcurrentHashMap<>();
}

interface Step {
    void run() throws Exception;
}

final List<String> addresses = new ArrayList<>();
final Process[] nodes = new Process[4];
volatile Phase phase = new Phase();
volatile boolean failed;
String launcher;
Path data;
Path logs;
String endpoints;

void main(String[] args) throws Exception {
    launcher = args[0];
    data = Path.of(args[1]);
    logs = Path.of(args[2]);
    long keys = (Long.parseLong(args[3]) << 20) / VALUE_BYTES;
    Runtime.getRuntime().addShutdownHook(new Thread(this::killChildren));
    chooseAddresses();
    for (int i = 0; i < 3; i++) {
        start(i);
    }
    if (!cli("init", "--timeout=90s")) {
        System.exit(2);
    }
    for (int i = 0; i < 3; i++) {
        awaitReady(i);
    }
    FlareDb db = FlareDb.connect(endpoints);
    FlareDb bulk = FlareDb.connect(endpoints);
    ACCOUNTS.forEach(account -> db.cas().put(account, Bytes.utf8("100")));
    db.recipes().lock("lock").acquire().onLost(() -> fail("lock", "lost"));
    for (int i = 0; i < THREADS; i++) {
        repeat("transfer", Duration.ofMillis(50), () -> transfer(db));
    }
    repeat("snapshot", Duration.ofSeconds(5), () -> audit(db));

    measure("load", bulk, () -> load(bulk, keys));
    measure("add a node", bulk, () -> addNode(bulk));
    measure("restart each node", bulk, this::restartEach);
    measure("backup", bulk, this::backUp);
    long count = BackupFiles.verify(data.resolve("backup")).rawKeys();
    if (count != keys) {
        fail("backup", count + " keys instead of " + keys);
    }
    System.exit(failed ? 1 : 0);
}

void measure(String name, FlareDb db, Step step) throws Exception {
    Phase current = new Phase();
    phase = current;
    log(name);
    Instant began = Instant.now();
    step.run();
    log(
            "%s: %d s; transfers: %s; snapshots: %s; failures: %s; %d regions; per node up to %d MiB of memory and %d MiB of disk"
                    .formatted(
                            name,
                            Duration.between(began, Instant.now()).toSeconds(),
                            summary(current.transferMillis),
                            summary(current.snapshotMillis),
                            current.failures,
                            db.cluster().regions().size(),
                            maxPerNode("awk '/VmHWM/ { print $2 }' /proc/$0/status") >> 10,
                            maxPerNode("du -sk \"$1\" | cut -f1") >> 10));
}

String summary(Queue<Long> millis) {
    List<Long> sorted = millis.stream().sorted().toList();
    return sorted.isEmpty()
            ? "none"
            : "%d, p99 %d ms, maximum %d ms"
                    .formatted(
                            sorted.size(), sorted.get(sorted.size() * 99 / 100), sorted.getLast());
}

/** Runs a shell command that takes a node's process ID and directory, and prints a number. */
long maxPerNode(String command) throws IOException {
    long max = 0;
    for (int i = 0; i < nodes.length && nodes[i] != null; i++) {
        Process shell =
                new ProcessBuilder("sh", "-c", command, "" + nodes[i].pid(), data + "/node-" + i)
                        .start();
        max = Math.max(max, Long.parseLong(shell.inputReader().readLine()));
    }
    return max;
}

void load(FlareDb db, long keys) {
    AtomicLong next = new AtomicLong();
    try (ExecutorService loaders = Executors.newFixedThreadPool(THREADS)) {
        for (int i = 0; i < THREADS; i++) {
            loaders.execute(() -> {
                for (long first; (first = next.getAndAdd(BATCH_KEYS)) < keys; ) {
                    Map<Bytes, Bytes> batch = batch(first);
                    for (int tries = 1; !attempt("batch", () -> db.raw().batchPut(batch)); tries++) {
                        if (tries == MAX_BATCH_TRIES) {
                            System.exit(1);
                        }
                    }
                }
            });
        }
    }
}

Map<Bytes, Bytes> batch(long first) {
    Map<Bytes, Bytes> batch = new HashMap<>();
    for (long i = first; i < first + BATCH_KEYS; i++) {
        byte[] value = new byte[VALUE_BYTES];
        ThreadLocalRandom.current().nextBytes(value);
        batch.put(Bytes.utf8("%016x".formatted(i * 0x9e3779b97f4a7c15L)), Bytes.wrap(value));
    }
    return batch;
}

/** Returns when the new node has a replica of half of the regions. Further moves may follow. */
void addNode(FlareDb db) throws Exception {
    start(3);
    long store = awaitReady(3);
    for (Instant end = Instant.now().plusSeconds(900); Instant.now().isBefore(end); ) {
        List<RegionInfo> regions = db.cluster().regions();
        long moved = regions.stream().filter(each -> each.peerStoreIds().contains(store)).count();
        if (moved >= regions.size() / 2) {
            return;
        }
        Thread.sleep(1_000);
    }
    fail("add a node", "it has too few replicas after 15 minutes");
}

void restartEach() throws Exception {
    for (int i = 0; i < nodes.length; i++) {
        log("stopping node " + i);
        nodes[i].destroy();
        nodes[i].waitFor();
        log("starting node " + i);
        start(i);
        awaitReady(i);
    }
}

void backUp() throws Exception {
    if (!cli("backup", "create", data + "/backup")) {
        fail("backup", "see cli.log");
    }
}

void transfer(FlareDb db) {
    Bytes from = ACCOUNTS.get(ThreadLocalRandom.current().nextInt(ACCOUNTS.size()));
    Bytes to = ACCOUNTS.get(ThreadLocalRandom.current().nextInt(ACCOUNTS.size()));
    if (from.equals(to)) {
        return;
    }
    long began = System.nanoTime();
    db.transaction(tx -> {
        tx.put(from, Bytes.utf8("" + (balance(tx.get(from).orElseThrow().value()) - 1)));
        tx.put(to, Bytes.utf8("" + (balance(tx.get(to).orElseThrow().value()) + 1)));
        return true;
    });
    phase.transferMillis.add((System.nanoTime() - began) / 1_000_000);
}

void audit(FlareDb db) {
    long began = System.nanoTime();
    try (Snapshot snapshot = db.snapshot()) {
        phase.snapshotMillis.add((System.nanoTime() - began) / 1_000_000);
        long sum = 0;
        for (var account : snapshot.batchGet(ACCOUNTS).values()) {
            sum += balance(account.value());
        }
        if (sum != 100L * ACCOUNTS.size()) {
            fail("audit", "the sum is " + sum);
        }
    }
}

long balance(Bytes value) {
    return Long.parseLong(new String(value.toByteArray(), StandardCharsets.UTF_8));
}

void repeat(String name, Duration pause, Runnable operation) {
    Thread.ofPlatform()
            .daemon()
            .uncaughtExceptionHandler((unused, e) -> fail(name, e.toString()))
            .start(() -> {
                while (true) {
                    attempt(name, operation);
                    LockSupport.parkNanos(pause.toNanos());
                }
            });
}

boolean attempt(String name, Runnable operation) {
    try {
        operation.run();
        return true;
    } catch (FlareDbException e) {
        fail(name, e.toString());
        return false;
    }
}

void fail(String name, String reason) {
    failed = true;
    phase.failures.merge(name, 1, Integer::sum);
    log(name + " FAILED: " + reason);
}

void log(String message) {
    IO.println(Instant.now().truncatedTo(ChronoUnit.MILLIS) + " " + message);
}

/** Chooses a gRPC and an HTTP address for each node, below the ephemeral port range. */
void chooseAddresses() {
    int port = ThreadLocalRandom.current().nextInt(10_240, 30_000);
    for (; addresses.size() < 2 * nodes.length; port++) {
        try (var ignored = new ServerSocket(port)) {
            addresses.add("127.0.0.1:" + port);
        } catch (IOException ignored) {
            // The port is in use.
        }
    }
    endpoints = String.join(",", addresses.subList(0, 3));
}

void start(int i) throws IOException {
    var node =
            new ProcessBuilder(
                    launcher,
                    "node",
                    "--data-dir=" + data + "/node-" + i,
                    "--addr=" + addresses.get(i),
                    "--http-addr=" + addresses.get(nodes.length + i),
                    "--join=" + endpoints);
    node.environment().merge("FLAREDB_JAVA_OPTS", "-Xmx1g", (own, heap) -> heap + " " + own);
    nodes[i] = node.redirectError(logFile("node-" + i)).start();
}

/** Returns the node's store ID. */
long awaitReady(int i) throws IOException {
    Matcher ready =
            Pattern.compile(" ready: .*store (\\d+)").matcher("" + nodes[i].inputReader().readLine());
    if (!ready.find()) {
        log("node " + i + " did not start");
        System.exit(1);
    }
    return Long.parseLong(ready.group(1));
}

boolean cli(String... arguments) throws Exception {
    List<String> command = new ArrayList<>(List.of(launcher, "--endpoints=" + endpoints));
    command.addAll(List.of(arguments));
    var cli = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(logFile("cli"));
    return cli.start().waitFor() == 0;
}

ProcessBuilder.Redirect logFile(String name) {
    return ProcessBuilder.Redirect.appendTo(logs.resolve(name + ".log").toFile());
}

void killChildren() {
    ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
}
