package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.ClusterHealth;
import java.util.List;
import picocli.CommandLine.Command;

/** Implements {@code flaredb health}, which checks whether the cluster can serve all requests. */
@Command(
        name = "health",
        description = {
            "Check that the placement driver has a leader and that every region can serve writes.",
            "Exits with 0 if so, even if some replicas have failed. Otherwise names the problems"
                    + " and exits with 5."
        })
public final class HealthCommand extends ClientCommand {
    private static final int MAX_LINES = 20;

    record HealthJson(
            String health, List<String> problems, List<String> warnings, List<Advice> advice) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        ClusterHealth health = db.cluster().health();
        if (output.isJson()) {
            output.json(
                    new HealthJson(
                            summary(health),
                            health.problems(),
                            health.warnings(),
                            health.advice()));
        } else {
            output.line(summary(health));
            printFindings(health, output);
        }
        return exitCode(health);
    }

    static String summary(ClusterHealth health) {
        if (!health.isAvailable()) {
            return "unavailable";
        }
        return health.warnings().isEmpty() ? "healthy" : "degraded";
    }

    static ExitCode exitCode(ClusterHealth health) {
        return health.isAvailable() ? ExitCode.OK : ExitCode.UNAVAILABLE;
    }

    static void printFindings(ClusterHealth health, Output output) {
        print("problem: ", health.problems(), output);
        print("warning: ", health.warnings(), output);
        for (Advice advice : health.advice()) {
            output.line("");
            output.line("cause:   " + advice.situation());
            output.line("at risk: " + advice.risk());
            advice.steps().forEach(step -> output.line("next:    " + step));
            output.line("guide:   " + advice.guide());
        }
    }

    private static void print(String prefix, List<String> findings, Output output) {
        findings.stream().limit(MAX_LINES).forEach(finding -> output.line(prefix + finding));
        if (findings.size() > MAX_LINES) {
            output.line(prefix + (findings.size() - MAX_LINES) + " more; -o json lists them all");
        }
    }
}
