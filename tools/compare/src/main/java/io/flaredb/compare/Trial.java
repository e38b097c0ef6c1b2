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
 * One round for one system: starts servers with empty data directories, runs all scenarios from one
 * client process, and cleans up.
 *
 * @param logs the directory for process output
 * @param directory the directory for server data; it must not exist yet
 */
record Trial(ComparedSystem system, int round, Plan plan, Path logs, Path directory) {

    /**
     * Runs the trial and adds its results to {@code samples}.
     *
     * @throws IllegalStateException if a process or an operation fails; completed scenarios are
     *     still added
     * @throws IOException if a program cannot be started, or data cannot be written or deleted
     */
    void run(SampleTable samples) throws IOException, InterruptedException {
        Files.createDirectories(directory);
        String prefix = "round-%d-%s".formatted(round, system.name());
        try (ProcessGroup processes = new ProcessGroup(logs, prefix)) {
            List<Scenario> scenarios = plan.scenarios(system);
            List<String> addresses = system.start(directory, plan.nodes(), processes);
            Child client =
                    processes.start(
                            "client",
                            system.client(directory, plan.load(addresses, scenarios)),
                            Map.of());
            Duration timeout = plan.trialTimeout(scenarios.size());
            boolean exited = client.process().waitFor(timeout.toSeconds(), TimeUnit.SECONDS);
            List<ScenarioResult> results = results(client);
            results.forEach(each -> samples.add(system.name(), round, each));
            if (!exited || client.process().exitValue() != 0 || results.size() < scenarios.size()) {
                throw new IllegalStateException(
                        "completed %d of %d scenarios%s\n%s"
                                .formatted(
                                        results.size(),
                                        scenarios.size(),
                                        exited ? "" : " before the timeout",
                                        client.outputTail()));
            }
            for (ScenarioResult each : results) {
                if (each.failures() > 0 || each.perSecond() == 0) {
                    throw new IllegalStateException(
                            "%s: %,d operations failed; first failure: %s"
                                    .formatted(
                                            each.scenario(), each.failures(), each.firstFailure()));
                }
            }
        } finally {
            delete(directory);
        }
    }

    private static List<ScenarioResult> results(Child client) throws IOException {
        try (Stream<String> lines = Files.lines(client.output())) {
            return lines.filter(ScenarioResult::isResult).map(ScenarioResult::parse).toList();
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    static void delete(Path directory) throws IOException {
        if (!Files.exists(directory)) {
            return;
        }
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.deleteIfExists(file);
            }
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }
}
