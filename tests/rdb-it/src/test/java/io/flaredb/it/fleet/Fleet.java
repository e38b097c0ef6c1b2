package io.flaredb.it.fleet;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Clients that each hold a lease and a watch, in {@link FleetProgram} processes. Not thread-safe.
 */
final class Fleet implements AutoCloseable {
    enum Kind {
        GRPC(10_000, 128),
        JAVA(2_000, 4);

        /** Keeps a process below 20,000 file descriptors. */
        private final int clientsPerProcess;

        final int concurrentStarts;

        Kind(int clientsPerProcess, int concurrentStarts) {
            this.concurrentStarts = concurrentStarts;
            this.clientsPerProcess = clientsPerProcess;
        }
    }

    private final List<FlareProcess> processes = new ArrayList<>();

    /** Returns when every client has its lease and its watch. */
    void start(Kind kind, int clients, String endpoints, Duration ttl) {
        for (int left = clients; left > 0; left -= kind.clientsPerProcess) {
            processes.add(
                    FlareProcess.start(
                            Installation.program(
                                    "-XX:+UseParallelGC",
                                    "-Xms2g",
                                    "-Xmx2g",
                                    FleetProgram.class.getName(),
                                    kind.name(),
                                    Integer.toString(Math.min(left, kind.clientsPerProcess)),
                                    endpoints,
                                    ttl.toString()),
                            Map.of()));
            awaitLine(FleetProgram.READY);
        }
    }

    /** Returns when every client has received a put of {@link FleetMember#KEY}. */
    void awaitEvent() {
        awaitLine(FleetProgram.NOTIFIED);
    }

    private void awaitLine(String line) {
        await(line)
                .atMost(FlareProcess.DEADLINE)
                .failFast(this::assertNoFailures)
                .until(() ->
                        processes.stream()
                                .allMatch(process ->
                                        process.stdout().lines().anyMatch(line::equals)));
    }

    void assertNoFailures() {
        assertThat(processes).allMatch(FlareProcess::isAlive);
        assertThat(
                        processes.stream()
                                .flatMap(process -> process.stdout().lines())
                                .filter(line -> line.startsWith(FleetProgram.FAILED))
                                .collect(
                                        Collectors.groupingBy(line -> line, Collectors.counting())))
                .as("clients by failure")
                .isEmpty();
    }

    @Override
    public void close() {
        processes.forEach(FlareProcess::close);
    }
}
