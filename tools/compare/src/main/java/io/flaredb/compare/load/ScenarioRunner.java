package io.flaredb.compare.load;

import io.flaredb.bench.DataSet;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.ProgressListener;
import io.flaredb.bench.Target;
import io.flaredb.bench.WarmUp;
import io.flaredb.bench.Workload;
import io.flaredb.bench.load.LoadRunner;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Runs the scenarios of one trial, each through its number of clients. All clients connect at the
 * start and are reused. Not thread-safe.
 */
final class ScenarioRunner {
    private static final int CONTENDED_KEYS = 1;

    private final List<Target> pipelinedClients = new ArrayList<>();
    private final List<Target> sequentialClients = new ArrayList<>();
    private final List<Target> overloadClients = new ArrayList<>();
    private final List<Scenario> scenarios;
    private final LoadRunner runner;
    private final boolean getsFirst;

    ScenarioRunner(ClientFactory factory, List<ProcessHandle> servers, LoadArguments load)
            throws Exception {
        Target preloader = factory.open(true);
        pipelinedClients.add(preloader);
        scenarios = load.scenariosUnder(Scenario.Condition.WARM);
        getsFirst = preloader instanceof ComparedTarget target && target.writesSlowLaterReads();
        runner =
                new LoadRunner(
                        List.of(preloader),
                        servers,
                        new DataSet(load.keys(), CONTENDED_KEYS, load.valueBytes(), load.seed()));
        for (Scenario scenario : load.scenarios()) {
            List<Target> pool = pool(scenario);
            while (pool.size() < scenario.clients()) {
                pool.add(
                        scenario.condition() == Scenario.Condition.OVERLOAD
                                ? new GoodputTarget(factory.openWithDeadline(), System::nanoTime)
                                : factory.open(scenario.isPipelined()));
            }
        }
    }

    /**
     * Groups the warm scenarios. Each group is warmed up and measured before the next one starts.
     */
    List<List<Scenario>> phases() {
        Map<Boolean, List<Scenario>> early =
                scenarios.stream()
                        .collect(
                                Collectors.partitioningBy(
                                        each -> getsFirst && each.workload() == Workload.GET));
        return Stream.of(true, false).map(early::get).filter(phase -> !phase.isEmpty()).toList();
    }

    LoadResult run(Scenario scenario, Duration settling, Duration duration)
            throws InterruptedException {
        LoadOptions options =
                new LoadOptions(
                        scenario.workload(),
                        scenario.inFlight(),
                        scenario.perSecond(),
                        new WarmUp(settling, settling),
                        duration);
        return runner.run(
                pool(scenario).subList(0, scenario.clients()), options, ProgressListener.NONE);
    }

    /** Closes the clients concurrently, because some take long. */
    void closeClients() {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            Stream.of(pipelinedClients, sequentialClients, overloadClients)
                    .flatMap(List::stream)
                    .forEach(client -> threads.execute(client::close));
        }
    }

    private List<Target> pool(Scenario scenario) {
        if (scenario.condition() == Scenario.Condition.OVERLOAD) {
            return overloadClients;
        }
        return scenario.isPipelined() ? pipelinedClients : sequentialClients;
    }
}
