// The program of peak-memory.sh. Arguments: the launcher, the data directory, the log directory,
// MiB, nodes, seconds and the loads.

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.StatusException;
import io.grpc.StatusRuntimeException;

void main(String[] args) throws Exception {
    Runtime.getRuntime()
            .addShutdownHook(new Thread(
                    () -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly)));
    boolean passed = true;
    for (String load : List.of(args).subList(6, args.length)) {
        passed &= new LoadRun(args, load).run();
    }
    System.exit(passed ? 0 : 1);
}

/** Runs one load on a new cluster. */
static final class LoadRun {
    static final int CLIENTS = 8;
    static final int MAX_VALUE_BYTES = 4 << 20;
    static final int ETCD_VALUE_BYTES = 1_400 << 10;
    static final int LEASES = 100_000;
    static final int REGIONS = 300;

    interface Operation {
        void run() throws StatusException, InterruptedException;
    }

    final String load;
    final String launcher;
    final Path data;
    final Path logs;
    final int mib;
    final Process[] nodes;
    final Duration duration;

    /** The gRPC addresses of the nodes, followed by their etcd and their HTTP addresses. */
    final List<String> addresses = new ArrayList<>();

    final AtomicLong completed = new AtomicLong();
    final Map<String, Integer> failures = new ConcurrentSkipListMap<>();
    final AtomicLong peakKib = new AtomicLong();
    volatile boolean hasNodeExited;

    LoadRun(String[] args, String load) {
        this.load = load;
        launcher = args[0];
        data = Path.of(args[1], "data");
        logs = Path.of(args[2]);
        mib = Integer.parseInt(args[3]);
        nodes = new Process[Integer.parseInt(args[4])];
        duration = Duration.ofSeconds(Long.parseLong(args[5]));
    }

    boolean run() throws Exception {
        createCluster();
        switch (load) {
            case "values" -> values();
            case "scans" -> scans();
            case "ranges" -> ranges();
            case "revisions" -> revisions();
            case "leases" -> leases();
            default -> regions();
        }
        killNodes();
        try (Stream<Path> files = Files.walk(data)) {
            files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
        }
        System.out.printf(
                "%s: peak %d of %d MiB; %d operations%s%n",
                load, peakKib.get() >> 10, mib, completed.get(), hasNodeExited ? "; A NODE EXITED" : "");
        failures.forEach((reason, count) -> System.out.printf("  %d failed: %s%n", count, reason));
        return !hasNodeExited && completed.get() > 0 && peakKib.get() >> 10 < mib;
    }

    void values() {
        Bytes value = Bytes.wrap(noise(MAX_VALUE_BYTES));
        Bytes part = Bytes.wrap(noise((1 << 20) - 64));
        int parts = mib < 1_024 ? 9 : 16; // the request limit
        Instant end = Instant.now().plus(duration);
        inParallel(CLIENTS, _ -> {
            try (FlareDb db = FlareDb.connect(endpoints())) {
                while (Instant.now().isBefore(end)) {
                    attempt(() -> db.raw().put(key(random(64)), value));
                    attempt(() -> db.raw().get(key(random(64))));
                    attempt(() -> db.cas().put(key(random(64)), value));
                    attempt(() -> db.cas().get(key(random(64))));
                    Map<Bytes, Bytes> batch = new HashMap<>();
                    int first = 100 + random(256);
                    IntStream.range(first, first + parts).forEach(i -> batch.put(key(i), part));
                    attempt(() -> db.raw().batchPut(batch));
                    attempt(() -> db.raw().batchGet(List.copyOf(batch.keySet())));
                }
            }
        });
    }

    /** Overlapping SST files pile up, and a scan or a compaction holds a value of each. */
    void scans() {
        Bytes value = Bytes.wrap(noise(MAX_VALUE_BYTES));
        Instant end = Instant.now().plus(duration);
        inParallel(CLIENTS, client -> {
            try (FlareDb db = FlareDb.connect(endpoints())) {
                while (Instant.now().isBefore(end)) {
                    Bytes key = key(random(500));
                    if (client % 2 == 0) {
                        attempt(() -> db.raw().batchPut(Map.of(key, value, key(500 + random(500)), value)));
                    } else {
                        attempt(() -> db.raw().scan(new KeyRange(key, Bytes.EMPTY), 1));
                    }
                }
            }
        });
    }

    void ranges() {
        var put = PutRequest.newBuilder().setValue(ByteString.copyFrom(noise(ETCD_VALUE_BYTES))).build();
        Instant end = Instant.now().plus(duration);
        withEtcdClients(2 * CLIENTS, end, (client, channel) -> {
            var kv = KVGrpc.newBlockingV2Stub(channel).withDeadlineAfter(30, TimeUnit.SECONDS);
            ByteString key = ByteString.copyFromUtf8("w/" + random(500));
            var range = RangeRequest.newBuilder().setKey(key).setRangeEnd(ByteString.copyFromUtf8("w0"));
            switch (client % 4) {
                case 0 -> attempt(() -> kv.put(put.toBuilder().setKey(key).build()));
                case 1 -> attempt(() -> watch(channel, /* startRevision= */ 1, Instant.now().plusSeconds(3)));
                default -> attempt(() -> kv.range(range.setLimit(1 + random(16)).build()));
            }
        });
    }

    void revisions() {
        Instant end = Instant.now().plus(duration);
        withEtcdClients(CLIENTS + 2, end, (client, channel) -> {
            if (client < CLIENTS) {
                attempt(() -> watch(channel, /* startRevision= */ 0, end));
            } else {
                writeRevisions(channel, "w/" + client);
            }
        });
    }

    void withEtcdClients(int clients, Instant end, BiConsumer<Integer, ManagedChannel> step) {
        inParallel(clients, client -> {
            String address = addresses.get(nodes.length + client % nodes.length);
            ManagedChannel channel =
                    Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
                            .maxInboundMessageSize(Integer.MAX_VALUE)
                            .build();
            while (Instant.now().isBefore(end)) {
                step.accept(client, channel);
            }
            channel.shutdownNow();
        });
    }

    void watch(ManagedChannel channel, long startRevision, Instant end) throws StatusException, InterruptedException {
        var call = WatchGrpc.newBlockingV2Stub(channel)
                .withDeadlineAfter(Duration.between(Instant.now(), end))
                .watch();
        var request = WatchCreateRequest.newBuilder()
                .setKey(ByteString.copyFromUtf8("w/"))
                .setRangeEnd(ByteString.copyFromUtf8("w0"))
                .setStartRevision(startRevision)
                .setPrevKv(true);
        try {
            call.write(WatchRequest.newBuilder().setCreateRequest(request).build());
            while (call.read() != null) {
                completed.incrementAndGet();
            }
        } catch (StatusException e) {
            if (Instant.now().isBefore(end)) {
                throw e;
            }
        }
    }

    /** Writes up to 24 large values, and deletes them in one revision. */
    void writeRevisions(ManagedChannel channel, String prefix) {
        var kv = KVGrpc.newBlockingV2Stub(channel).withDeadlineAfter(30, TimeUnit.SECONDS);
        var put = PutRequest.newBuilder().setValue(ByteString.copyFrom(noise(ETCD_VALUE_BYTES)));
        for (int i = random(24); i >= 0; i--) {
            put.setKey(ByteString.copyFromUtf8(prefix + "/" + i));
            attempt(() -> kv.put(put.build()));
        }
        var delete = DeleteRangeRequest.newBuilder()
                .setKey(ByteString.copyFromUtf8(prefix + "/"))
                .setRangeEnd(ByteString.copyFromUtf8(prefix + "0"));
        attempt(() -> kv.deleteRange(delete.build()));
    }

    void leases() {
        AtomicInteger next = new AtomicInteger();
        try (FlareDb db = FlareDb.connect(endpoints())) {
            inParallel(256, _ -> {
                for (int i; (i = next.getAndIncrement()) < LEASES && !isAnyNodeDown(); ) {
                    Bytes key = key(i);
                    attempt(() -> {
                        var lease = db.leases().grantUnmanaged(Duration.ofDays(1));
                        db.cas().put(key, key, Expiry.lease(lease));
                    });
                }
            });
        }
    }

    void regions() throws Exception {
        loadRegions();
        killNodes();
        startNodes();
        awaitReady();
        loadRegions();
    }

    /** Each batch is one log entry of 4 to 240 KiB, which a replica may cache. */
    void loadRegions() {
        Bytes value = Bytes.wrap(noise(4_096));
        Instant end = Instant.now().plus(duration.dividedBy(2));
        try (FlareDb db = FlareDb.connect(endpoints())) {
            inParallel(32, _ -> {
                while (Instant.now().isBefore(end)) {
                    String prefix = regionStart(random(REGIONS)) + "/";
                    Map<Bytes, Bytes> batch = new HashMap<>();
                    for (int i = random(60); i >= 0; i--) {
                        batch.put(Bytes.utf8(prefix + random(1_000)), value);
                    }
                    attempt(() -> db.raw().batchPut(batch));
                    attempt(() -> db.raw().get(Bytes.utf8(prefix + random(1_000))));
                    attempt(() -> db.cas().put(Bytes.utf8(prefix + random(1_000)), value));
                }
            });
        }
    }

    static String regionStart(int region) {
        return "r%03d".formatted(region);
    }

    static Bytes key(int number) {
        return Bytes.utf8("k%06d".formatted(number));
    }

    static int random(int bound) {
        return ThreadLocalRandom.current().nextInt(bound);
    }

    static byte[] noise(int length) {
        byte[] bytes = new byte[length];
        ThreadLocalRandom.current().nextBytes(bytes);
        return bytes;
    }

    static void inParallel(int threads, IntConsumer task) {
        try (ExecutorService executor = Executors.newFixedThreadPool(threads)) {
            IntStream.range(0, threads).forEach(i -> executor.execute(() -> task.accept(i)));
        }
    }

    void attempt(Operation operation) {
        try {
            operation.run();
            completed.incrementAndGet();
        } catch (FlareDbException | StatusException | StatusRuntimeException | InterruptedException e) {
            String reason = e.getClass().getSimpleName() + ": " + e.getMessage();
            failures.merge(reason.replaceAll("[0-9]+", "N"), 1, Integer::sum);
            LockSupport.parkNanos(Duration.ofMillis(50).toNanos());
        }
    }

    void createCluster() throws Exception {
        // Below the ephemeral port range.
        for (int port = 10_240 + random(20_000); addresses.size() < 3 * nodes.length; port++) {
            try (var _ = new ServerSocket(port)) {
                addresses.add("127.0.0.1:" + port);
            } catch (IOException _) {
                // The port is in use.
            }
        }
        startNodes();
        int replicas = Math.min(3, nodes.length);
        List<String> init = new ArrayList<>(List.of(
                launcher,
                "init",
                "--endpoints=" + endpoints(),
                "--timeout=120s",
                "--replicas=" + replicas,
                "--pd-members=" + replicas));
        if (load.equals("regions")) {
            init.add(IntStream.range(1, REGIONS)
                    .mapToObj(LoadRun::regionStart)
                    .collect(Collectors.joining(",", "--initial-regions=", "")));
        }
        var command = new ProcessBuilder(init).redirectErrorStream(true).redirectOutput(logFile("init"));
        if (command.start().waitFor() != 0) {
            System.err.println("cannot initialize the cluster; use --logs to see why");
            System.exit(2);
        }
        awaitReady();
    }

    String endpoints() {
        return String.join(",", addresses.subList(0, nodes.length));
    }

    void startNodes() throws IOException {
        for (int i = 0; i < nodes.length; i++) {
            var node = new ProcessBuilder(
                    launcher,
                    "node",
                    "--memory=" + mib + "MiB",
                    "--data-dir=" + data.resolve("node-" + i),
                    "--addr=" + addresses.get(i),
                    "--etcd-addr=" + addresses.get(nodes.length + i),
                    "--http-addr=" + addresses.get(2 * nodes.length + i),
                    "--join=" + endpoints());
            nodes[i] = node.redirectError(logFile("node-" + i)).start();
        }
    }

    void awaitReady() throws IOException {
        for (Process node : nodes) {
            hasNodeExited |= node.inputReader().readLine() == null;
        }
    }

    boolean isAnyNodeDown() {
        return !Stream.of(nodes).allMatch(Process::isAlive);
    }

    /** Records the peak of each node, which its exit would discard, and kills it. */
    void killNodes() throws InterruptedException {
        for (Process node : nodes) {
            try (Stream<String> status = Files.lines(Path.of("/proc/" + node.pid() + "/status"))) {
                status.filter(line -> line.startsWith("VmHWM:"))
                        .mapToLong(line -> Long.parseLong(line.replaceAll("[^0-9]", "")))
                        .forEach(kib -> peakKib.accumulateAndGet(kib, Math::max));
            } catch (IOException _) {
                hasNodeExited = true;
            }
            node.destroyForcibly().waitFor();
        }
    }

    ProcessBuilder.Redirect logFile(String name) {
        return ProcessBuilder.Redirect.appendTo(logs.resolve(load + "-" + name + ".log").toFile());
    }
}
