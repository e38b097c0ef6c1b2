package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Gives the servers' host names new IP addresses, as a rolling update of pods does. */
@Tag("full")
class HostNameIT {
    private static final List<String> STORES = List.of("n1", "n2", "n3");

    @TempDir Path directory;
    private final String pdAddress = "pd:" + PortAllocator.port();
    private final String storePort = Integer.toString(PortAllocator.port());
    private final Map<String, String> addresses = new HashMap<>();
    private final Map<String, FlareProcess> processes = new HashMap<>();

    @AfterEach
    void stop() {
        processes.values().forEach(FlareProcess::close);
    }

    @Test
    void noWriteFailsWhileEveryNameGetsANewAddress() throws IOException {
        assign("pd", 10);
        assign("n1", 11);
        assign("n2", 12);
        assign("n3", 13);
        start("pd").awaitReady();
        STORES.stream().map(this::start).toList().forEach(FlareProcess::awaitReady);
        FlareProcess writer = startWriter();
        awaitProgress(writer);

        // n2 and n3 each take the address that the previous store has left.
        List<Integer> newAddresses = List.of(14, 11, 12);
        for (int i = 0; i < STORES.size(); i++) {
            move(STORES.get(i), newAddresses.get(i));
        }
        awaitProgress(writer);
        move("pd", 20);

        awaitProgress(writer);
        try (FlareDb db = FlareDb.connect(pdAddress.replace("pd", "127.0.0.20"))) {
            long movedMillis = System.currentTimeMillis();
            await().atMost(Duration.ofSeconds(25))
                    .until(() ->
                            db.cluster().stores().stream()
                                    .allMatch(store ->
                                            store.lastHeartbeat().orElseThrow().toEpochMilli()
                                                    > movedMillis));
        }
    }

    private void move(String name, int lastByte) throws IOException {
        try (FlareProcess stopping = Objects.requireNonNull(processes.remove(name))) {
            assertThat(stopping.terminate().exitCode()).isZero();
        }
        assign(name, lastByte);
        start(name).awaitReady();
    }

    private void assign(String name, int lastByte) throws IOException {
        addresses.put(name, "127.0.0." + lastByte);
        Path next = directory.resolve("hosts.next");
        Files.write(
                next,
                addresses.entrySet().stream()
                        .map(each -> each.getValue() + " " + each.getKey())
                        .toList());
        Files.move(next, directory.resolve("hosts"), StandardCopyOption.ATOMIC_MOVE);
    }

    private FlareProcess start(String name) {
        String data = "--data-dir=" + directory.resolve(name);
        List<String> command =
                name.equals("pd")
                        ? Installation.flaredb("pd", data, "--addr=" + pdAddress)
                        : Installation.flaredb(
                                "server",
                                data,
                                "--addr=" + name + ":" + storePort,
                                "--endpoints=" + pdAddress,
                                "--initial-replicas=3");
        FlareProcess process =
                FlareProcess.start(command, Map.of("FLAREDB_JAVA_OPTS", hostsFileFlag()));
        processes.put(name, process);
        return process;
    }

    private FlareProcess startWriter() {
        FlareProcess writer =
                FlareProcess.start(
                        Installation.program(WriterMain.class.getName(), pdAddress),
                        // The deployment guide advises this TTL if all addresses change.
                        Map.of("JDK_JAVA_OPTIONS", hostsFileFlag() + " -Dsun.net.inetaddr.ttl=1"));
        processes.put("writer", writer);
        return writer;
    }

    private static void awaitProgress(FlareProcess writer) {
        int before = writer.stdoutLines();
        await().atMost(FlareProcess.DEADLINE)
                .until(() -> !writer.isAlive() || writer.stdoutLines() > before + 1);
        assertThat(writer.isAlive()).as(writer.stderr()).isTrue();
    }

    private String hostsFileFlag() {
        return "-Djdk.net.hosts.file=" + directory.resolve("hosts");
    }

    /** An application that writes timestamps, and exits at its first failure. */
    static final class WriterMain {
        private WriterMain() {}

        public static void main(String[] args) {
            FlareDbOptions options = FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(25));
            try (FlareDb db = FlareDb.connect(args[0], options)) {
                while (true) {
                    String timestamp = Long.toString(db.tso().next());
                    db.raw().put(Bytes.utf8("key"), Bytes.utf8(timestamp));
                    System.out.println(timestamp);
                }
            }
        }
    }
}
