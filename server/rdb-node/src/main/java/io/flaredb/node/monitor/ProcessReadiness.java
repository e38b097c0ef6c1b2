package io.flaredb.node.monitor;

import io.flaredb.rpc.http.HttpReply;
import io.flaredb.rpc.monitor.ReadinessRegistry;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Decides the response of {@code /readyz} from the process's lifecycle and its servers' checks.
 * Thread-safe.
 */
final class ProcessReadiness implements ReadinessRegistry {
    enum Phase {
        STARTING,
        RUNNING,
        STOPPING
    }

    private final List<Supplier<List<String>>> checks = new CopyOnWriteArrayList<>();
    private volatile Phase phase = Phase.STARTING;

    @Override
    public void add(Supplier<List<String>> problems) {
        checks.add(problems);
    }

    void enter(Phase next) {
        phase = next;
    }

    /** Returns 200, or 503 with one line for each reason. */
    HttpReply reply() {
        Phase current = phase;
        List<String> problems =
                current == Phase.STOPPING
                        ? List.of("the process is stopping")
                        : checks.stream()
                                .flatMap(check -> check.get().stream())
                                .distinct()
                                .toList();
        if (problems.isEmpty() && current == Phase.STARTING) {
            problems = List.of("the process is starting");
        }
        return problems.isEmpty()
                ? HttpReply.text(200, "ok")
                : HttpReply.text(
                        503,
                        problems.stream()
                                .map(problem -> "not ready: " + problem)
                                .collect(Collectors.joining("\n")));
    }
}
