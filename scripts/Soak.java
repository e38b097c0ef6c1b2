// The program of soak.sh. Arguments: the working directory, the report directory, minutes.

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.ClientCalls;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.knowm.xchart.BitmapEncoder;
import org.knowm.xchart.XYChart;
import org.knowm.xchart.XYChartBuilder;
import org.knowm.xchart.style.markers.SeriesMarkers;

static final int NODES = 3;
static final int KEYS = 10_000;
static final int ACCOUNTS = 100;
static final Duration SAMPLE_INTERVAL = Duration.ofSeconds(30);
static final Duration STALL_TIMEOUT = Duration.ofMinutes(3);

static final String RESIDENT = "Resident memory (MiB)";

/** Shell commands that take a node's process ID, directory and HTTP address, and print a number. */
static final Map<String, String> PROBES =
        new TreeMap<>(
                Map.of(
                        RESIDENT, "awk '/VmRSS/ { print $2 / 1024 }' /proc/$0/status",
                        "Old generation of the heap (MiB)", sumInMib("jvm_memory_used_bytes.*(Old|Tenured)"),
                        "Block cache and memtables (MiB)", sumInMib("rocksdb_(block_cache_usage|memtable_size)_bytes"),
                        "Disk use of the Raft logs (MiB)", sumInMib("raft_log_size_bytes"),
                        "Threads", "ls /proc/$0/task | wc -l",
                        "File descriptors", "ls /proc/$0/fd | wc -l",
                        "Disk use (MiB)", "du -sm \"$1\" | cut -f1"));

static String sumInMib(String metrics) {
    return "curl -s -m 20 --noproxy '*' --cacert ca.crt --cert client.root.crt --key client.root.key https://$2/metrics"
            + " | awk '/^flaredb_" + metrics + "/ { sum += $NF } END { if (NR) print sum / 1048576 }'";
}

interface Step {
    void run() throws Exception;
}

final List<String> addresses = new ArrayList<>();
final Process[] nodes = new Process[NODES];
final ManagedChannel[] etcdChannels = new ManagedChannel[NODES];

/** Keeps the etcd calls, which have no failover here, away from the node that restarts. */
final ReentrantReadWriteLock etcdRouting = new ReentrantReadWriteLock(true);

final Map<String, Recorder> latencies = new ConcurrentSkipListMap<>();
final Map<String, Long> operations = new TreeMap<>();
final Map<String, Integer> failures = new ConcurrentSkipListMap<>();

/** When each operation in flight started, and when the watch last had an event. */
final Map<String, Long> waitingSinceNanos = new ConcurrentSkipListMap<>();

/** The values by chart, series and minute. */
final Map<String, Map<String, Map<Double, Double>>> samples = new TreeMap<>();

/** The nodes inherit the variable, and reject an invalid value. */
final String memoryLimit = System.getenv().getOrDefault("FLAREDB_MEMORY", "");

final DoubleAccumulator peakMib = new DoubleAccumulator(Math::max, 0);
Path work;
Path report;
Path certs;
volatile int restarting = -1;
String endpoints;

void main(String[] args) {
    work = Path.of(args[0]);
    report = Path.of(args[1]).toAbsolutePath();
    certs = work.resolve("certs");
    try {
        run(Duration.ofMinutes(Long.parseLong(args[2])));
    } catch (Exception e) {
        fail("run", e);
    }
    ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
    System.exit(failures.isEmpty() ? 0 : 1);
}

void run(Duration duration) throws Exception {
    startCluster();
    FlareDbOptions options =
            FlareDbOptions.defaults()
                    .withTls(certs.resolve("ca.crt"), certs.resolve("client.root.crt"), certs.resolve("client.root.key"));
    loadNativeApi(options);
    loadEtcdApi();
    AtomicInteger backups = new AtomicInteger();
    repeat("backup", 5 * 60_000, () -> backUp(backups.getAndIncrement()));
    Thread restart = Thread.ofPlatform().daemon().start(() -> {
        LockSupport.parkNanos(duration.toNanos() / 3);
        attempt("restart", this::restartEach);
    });
    long startNanos = System.nanoTime();
    while (System.nanoTime() - startNanos < duration.toNanos()) {
        Thread.sleep(SAMPLE_INTERVAL);
        sample((System.nanoTime() - startNanos) / 60e9);
        waitingSinceNanos.forEach((name, sinceNanos) -> {
            if (System.nanoTime() - sinceNanos > STALL_TIMEOUT.toNanos()) {
                fail(name, "stalled");
            }
        });
    }
    if (!restart.join(STALL_TIMEOUT)) {
        fail("restart", "stalled");
    }
    for (int i = 0; i < NODES; i++) {
        recordPeak(i);
    }
    if (!memoryLimit.isEmpty() && peakMib.get() > limitMib()) {
        fail("memory", "a node had %.0f MiB resident; the limit is %s".formatted(peakMib.get(), memoryLimit));
    }
    plot();
    log("peak resident memory: %.0f MiB".formatted(peakMib.get()));
    log("operations: " + operations + "; failures: " + failures);
}

void loadNativeApi(FlareDbOptions options) throws Exception {
    FlareDb db = FlareDb.connect(endpoints, options);
    var accounts = db.typed("accounts/", Codec.LONG);
    List<String> names = IntStream.range(0, ACCOUNTS).mapToObj("%02d"::formatted).toList();
    names.forEach(name -> accounts.put(name, 100L));
    for (String key : List.of("accounts/25", "accounts/50", "accounts/75")) {
        cli("region", "split", key);
    }
    db.recipes().lock("locks/held").acquire().onLost(() -> fail("held lock", "lost"));
    waitingSinceNanos.put("watch", System.nanoTime());
    db.typed("cas/", Codec.STRING).watch(WatchOptions.DEFAULT, event -> waitingSinceNanos.put("watch", System.nanoTime()));

    repeat("raw", 5, () -> {
        db.raw().put(key("raw/"), Bytes.wrap(value()));
        db.raw().get(key("raw/"));
    });
    repeat("CAS", 5, () -> db.cas().update(key("cas/"), old -> Bytes.utf8("at " + System.nanoTime())));
    repeat("TTL", 50, () -> db.cas().put(key("ttl/"), Bytes.wrap(value()), Expiry.after(Duration.ofSeconds(20))));
    repeat("transaction", 20, () -> {
        int from = random(ACCOUNTS);
        List<String> pair = List.of(names.get(from), names.get((from + 1 + random(ACCOUNTS - 1)) % ACCOUNTS));
        db.transaction(tx -> {
            var view = accounts.in(tx);
            view.put(pair.get(0), view.get(pair.get(0)).orElseThrow().value() - 1);
            view.put(pair.get(1), view.get(pair.get(1)).orElseThrow().value() + 1);
            return true;
        });
    });
    repeat("snapshot", 2_000, () -> {
        try (var snapshot = db.snapshot()) {
            var keys = names.stream().map(name -> Bytes.utf8("accounts/" + name)).toList();
            long sum = snapshot.batchGet(keys).values().stream().mapToLong(each -> Long.parseLong(each.value().utf8())).sum();
            if (sum != 100L * ACCOUNTS) {
                fail("snapshot", "the sum is " + sum);
            }
        }
    });
    for (int i = 0; i < 2; i++) {
        repeat("lock", 100, () -> db.recipes().lock("locks/" + random(2)).acquire().close());
    }
    repeat("new client", 1_000, () -> {
        try (FlareDb client = FlareDb.connect(endpoints, options)) {
            var watch = client.typed("cas/", Codec.STRING).watch(WatchOptions.DEFAULT, event -> {});
            client.cas().increment(Bytes.utf8("clients"), 1);
            watch.close();
        }
    });
}

void loadEtcdApi() throws IOException {
    for (int i = 0; i < NODES; i++) {
        etcdChannels[i] = connectToEtcd(i);
    }
    repeat("etcd", 5, () -> onEtcd(channel -> {
        var kv = KVGrpc.newBlockingStub(channel).withDeadlineAfter(5, TimeUnit.SECONDS);
        kv.put(PutRequest.newBuilder().setKey(etcdKey("/keys/")).setValue(ByteString.copyFrom(value())).build());
        kv.range(RangeRequest.newBuilder().setKey(etcdKey("/keys/")).build());
    }));
    repeat("etcd lease and watch", 200, () -> onEtcd(channel -> {
        ByteString key = etcdKey("/leased/");
        var watch = ClientCalls.<WatchRequest, WatchResponse>blockingBidiStreamingCall(
                channel, WatchGrpc.getWatchMethod(), CallOptions.DEFAULT.withDeadlineAfter(10, TimeUnit.SECONDS));
        try {
            watch.write(WatchRequest.newBuilder().setCreateRequest(WatchCreateRequest.newBuilder().setKey(key)).build());
            watch.read();
            long lease = LeaseGrpc.newBlockingStub(channel).withDeadlineAfter(5, TimeUnit.SECONDS)
                    .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(20).build()).getID();
            KVGrpc.newBlockingStub(channel).withDeadlineAfter(5, TimeUnit.SECONDS)
                    .put(PutRequest.newBuilder().setKey(key).setLease(lease).build());
            watch.read();
        } finally {
            watch.cancel("done", null);
        }
    }));
}

interface EtcdCall {
    void run(ManagedChannel channel) throws Exception;
}

void onEtcd(EtcdCall call) throws Exception {
    etcdRouting.readLock().lock();
    try {
        int node = random(NODES);
        call.run(etcdChannels[node == restarting ? (node + 1) % NODES : node]);
    } finally {
        etcdRouting.readLock().unlock();
    }
}

ManagedChannel connectToEtcd(int node) throws IOException {
    var credentials =
            TlsChannelCredentials.newBuilder()
                    .trustManager(certs.resolve("ca.crt").toFile())
                    .keyManager(certs.resolve("client.root.crt").toFile(), certs.resolve("client.root.key").toFile())
                    .build();
    return Grpc.newChannelBuilder(addresses.get(2 * NODES + node), credentials).build();
}

/** Every second backup is an increment of the one before it. */
void backUp(int number) throws Exception {
    String backup = work + "/backup-" + number;
    if (number % 2 == 0) {
        cli("backup", "create", backup);
    } else {
        cli("backup", "create", backup, "--base", work + "/backup-" + (number - 1));
    }
    cli("backup", "verify", backup);
}

void restartEach() throws Exception {
    for (int i = 0; i < NODES; i++) {
        log("restarting node " + i);
        etcdRouting.writeLock().lock();
        restarting = i;
        etcdRouting.writeLock().unlock();
        etcdChannels[i].shutdownNow();
        recordPeak(i);
        nodes[i].destroy();
        nodes[i].waitFor();
        start(i);
        awaitReady(i);
        etcdChannels[i] = connectToEtcd(i);
    }
    restarting = -1;
    log("restarted all nodes");
}

/** Reads the kernel's high-water mark, which also covers the time between samples. */
void recordPeak(int node) throws IOException {
    for (String line : Files.readAllLines(Path.of("/proc/" + nodes[node].pid() + "/status"))) {
        if (line.startsWith("VmHWM:")) {
            peakMib.accumulate(Long.parseLong(line.replaceAll("\\D", "")) / 1024.0);
        }
    }
}

double limitMib() {
    int unit = "KMG".indexOf(memoryLimit.replaceAll("\\d|iB", ""));
    return Long.parseLong(memoryLimit.replaceAll("\\D", "")) * Math.pow(1024, unit - 1);
}

void sample(double minute) throws IOException {
    if (!memoryLimit.isEmpty()) {
        record(RESIDENT, "limit", minute, limitMib());
    }
    for (var probe : PROBES.entrySet()) {
        for (int i = 0; i < NODES; i++) {
            String value =
                    new ProcessBuilder("sh", "-c", probe.getValue(), "" + nodes[i].pid(), work + "/node-" + i, addresses.get(NODES + i))
                            .directory(certs.toFile())
                            .start()
                            .inputReader()
                            .readLine();
            if (value != null && i != restarting) {
                record(probe.getKey(), "node " + i, minute, Double.parseDouble(value));
            }
        }
    }
    for (var latency : latencies.entrySet()) {
        Histogram micros = latency.getValue().getIntervalHistogram();
        operations.merge(latency.getKey(), micros.getTotalCount(), Long::sum);
        if (List.of("raw", "CAS", "transaction", "lock", "etcd").contains(latency.getKey()) && micros.getTotalCount() > 0) {
            record("p99 (ms)", latency.getKey(), minute, micros.getValueAtPercentile(99) / 1e3);
        }
    }
}

void record(String chart, String series, double minute, double value) throws IOException {
    samples.computeIfAbsent(chart, key -> new TreeMap<>()).computeIfAbsent(series, key -> new TreeMap<>()).put(minute, value);
    Files.writeString(
            report.resolve("samples.csv"),
            "%s,%s,%.1f,%.1f%n".formatted(chart, series, minute, value),
            StandardOpenOption.CREATE,
            StandardOpenOption.APPEND);
}

void plot() throws IOException {
    List<XYChart> charts = new ArrayList<>();
    samples.forEach((title, series) -> {
        XYChart chart = new XYChartBuilder().width(600).height(300).title(title).xAxisTitle("minutes").build();
        chart.getStyler().setChartBackgroundColor(java.awt.Color.WHITE);
        if (title.startsWith("p99")) {
            chart.getStyler().setYAxisLogarithmic(true);
        } else {
            chart.getStyler().setYAxisMin(0.0);
        }
        series.forEach((name, values) ->
                chart.addSeries(name, List.copyOf(values.keySet()), List.copyOf(values.values())).setMarker(SeriesMarkers.NONE));
        charts.add(chart);
    });
    BitmapEncoder.saveBitmap(charts, charts.size() / 2, 2, report + "/soak.png", BitmapEncoder.BitmapFormat.PNG);
}

void repeat(String name, long pauseMillis, Step operation) {
    Recorder micros = latencies.computeIfAbsent(name, key -> new Recorder(2));
    Thread.ofPlatform().daemon().start(() -> {
        String worker = name + " on " + Thread.currentThread().getName();
        while (true) {
            long startNanos = System.nanoTime();
            waitingSinceNanos.put(worker, startNanos);
            attempt(name, operation);
            waitingSinceNanos.remove(worker);
            micros.recordValue((System.nanoTime() - startNanos) / 1_000);
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(pauseMillis));
        }
    });
}

void attempt(String name, Step operation) {
    try {
        operation.run();
    } catch (Exception e) {
        fail(name, e);
    }
}

void startCluster() throws Exception {
    // A gRPC, an HTTP and an etcd address for each node, below the ephemeral port range.
    for (int port = 10_240 + random(20_000); addresses.size() < 3 * NODES; port++) {
        try (var socket = new ServerSocket(port)) {
            addresses.add("127.0.0.1:" + socket.getLocalPort());
        } catch (IOException ignored) {
            // The port is in use.
        }
    }
    endpoints = String.join(",", addresses.subList(0, NODES));
    await(flaredb("cli", "cert", "create-ca"));
    await(flaredb("cli", "cert", "create-node", "localhost"));
    await(flaredb("cli", "cert", "create-client", "root"));
    for (int i = 0; i < NODES; i++) {
        start(i);
    }
    cli("init", "--timeout=90s");
    for (int i = 0; i < NODES; i++) {
        awaitReady(i);
    }
}

void start(int i) throws IOException {
    nodes[i] =
            flaredb(
                            "node-" + i,
                            "node",
                            "--data-dir=node-" + i,
                            "--addr=" + addresses.get(i),
                            "--http-addr=" + addresses.get(NODES + i),
                            "--etcd-addr=" + addresses.get(2 * NODES + i),
                            "--etcd-auto-compaction-retention=5m",
                            "--watch-history-age=5m",
                            "--join=" + endpoints,
                            "--tls-ca=certs/ca.crt",
                            "--tls-cert=certs/node.crt",
                            "--tls-key=certs/node.key")
                    .start();
}

void awaitReady(int i) throws IOException {
    if (nodes[i].inputReader().readLine() == null) {
        throw new IOException("node " + i + " did not start; see its log");
    }
}

void cli(String... arguments) throws Exception {
    ProcessBuilder command = flaredb("cli", arguments);
    command.environment()
            .putAll(
                    Map.of(
                            "FLAREDB_ENDPOINTS", endpoints,
                            "FLAREDB_TLS_CA", "certs/ca.crt",
                            "FLAREDB_TLS_CERT", "certs/client.root.crt",
                            "FLAREDB_TLS_KEY", "certs/client.root.key"));
    await(command);
}

void await(ProcessBuilder command) throws Exception {
    if (command.redirectOutput(command.redirectError()).start().waitFor() != 0) {
        throw new IOException(command.command() + " failed; see cli.log");
    }
}

ProcessBuilder flaredb(String log, String... arguments) {
    List<String> command = new ArrayList<>(List.of(work + "/flaredb/bin/flaredb"));
    command.addAll(List.of(arguments));
    return new ProcessBuilder(command)
            .directory(work.toFile())
            .redirectError(ProcessBuilder.Redirect.appendTo(report.resolve(log + ".log").toFile()));
}

static Bytes key(String prefix) {
    return Bytes.utf8(prefix + random(KEYS));
}

static ByteString etcdKey(String prefix) {
    return ByteString.copyFromUtf8(prefix + random(KEYS));
}

static byte[] value() {
    byte[] value = new byte[1_024];
    ThreadLocalRandom.current().nextBytes(value);
    return value;
}

static int random(int bound) {
    return ThreadLocalRandom.current().nextInt(bound);
}

void fail(String name, Object reason) {
    failures.merge(name, 1, Integer::sum);
    log(name + " FAILED: " + reason);
}

void log(String message) {
    IO.println(LocalTime.now().withNano(0) + " " + message);
}
