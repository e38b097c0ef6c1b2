package io.flaredb.compare;

import io.flaredb.compare.load.Scenario;
import io.flaredb.compare.load.ScenarioResult;
import io.flaredb.compare.report.SampleTable;
import io.flaredb.compare.system.ComparedSystem;
import io.flaredb.compare.system.ProcessGroup;
import io.flaredb.compare.system.ProcessGroup.Child;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * One system's part of a round: servers without data, one client, all loads, and nothing left
 * behind.
 *
 * @param logs where processes write what they have to tell
 * @param folder of the servers' data, which does not exist yet
 */
record Trial(ComparedSystem system, int round, Plan plan, Path logs, Path folder) {

    /**
     * Measures.
     *
     * @throws IllegalStateException if a process does not do its part or an operation fails; what
     *     was measured is among the samples
     * @throws IOException if a program cannot be started, or data not be written or deleted
     */
    void run(SampleTable samples) throws IOException, InterruptedException {
        Files.createDirectories(folder);
        String prefix = "round-%d-%s".formatted(round, system.name());
        try (ProcessGroup processes = new ProcessGroup(logs, prefix)) {
            List<Scenario> cells = plan.cells(system);
            List<String> addresses = system.start(folder, plan.nodes(), processes);
            Child client =
                    processes.start(
                            "client", system.client(folder, plan.load(addresses, cells)), Map.of());
            Duration longest = plan.longestTurn(cells.size());
            boolean ended = client.process().waitFor(longest.toSeconds(), TimeUnit.SECONDS);
            List<ScenarioResult> results = results(client);
            results.forEach(each -> samples.add(system.name(), round, each));
            if (!ended || client.process().exitValue() != 0 || results.size() < cells.size()) {
                throw new IllegalStateException(
                        "measured %d of %d loads%s\n%s"
                                .formatted(
                                        results.size(),
                                        cells.size(),
                                        ended ? "" : " and hangs",
                                        client.lastWords()));
            }
            for (ScenarioResult each : results) {
                if (each.failures() > 0 || each.perSecond() == 0) {
                    throw new IllegalStateException(
                            "%s: %,d operations failed, the first with: %s"
                                    .formatted(each.cell(), each.failures(), each.firstFailure()));
                }
            }
        } finally {
            delete(folder);
        }
    }

    private static List<ScenarioResult> results(Child client) throws IOException {
        try (Stream<String> lines = Files.lines(client.output())) {
            return lines.filter(ScenarioResult::isResult).map(ScenarioResult::parse).toList();
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    static void delete(Path folder) throws IOException {
        if (!Files.exists(folder)) {
            return;
        }
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(file);
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }
}
