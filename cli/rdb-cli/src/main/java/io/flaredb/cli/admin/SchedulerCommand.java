package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.SchedulerInfo.StepInfo;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb scheduler} commands, which list, pause and resume schedulers. */
@Command(
        name = "scheduler",
        description = "List, pause and resume automatic repair and balancing.",
        subcommands = {
            SchedulerCommand.ListSchedulers.class,
            SchedulerCommand.PauseScheduler.class,
            SchedulerCommand.ResumeScheduler.class
        })
public final class SchedulerCommand extends CommandGroup {
    record SchedulerListJson(List<SchedulerJson> schedulers) {}

    record SchedulerJson(String name, boolean paused, List<StepJson> steps) {}

    record StepJson(
            Uint64 region,
            String action,
            @Nullable Uint64 sourceStore,
            @Nullable Uint64 targetStore,
            String started,
            @Nullable String lastError) {}

    @Command(name = "list", description = "List the schedulers and their steps in flight.")
    static final class ListSchedulers extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<SchedulerJson> schedulers =
                    db.cluster().schedulers().stream().map(SchedulerCommand::json).toList();
            if (output.isJson()) {
                output.json(new SchedulerListJson(schedulers));
            } else {
                print(schedulers, output);
            }
            return ExitCode.OK;
        }
    }

    /** Base class for the commands that change one scheduler or all of them. */
    abstract static class SchedulerChange extends ClientCommand {
        @Parameters(
                arity = "0..1",
                paramLabel = "SCHEDULER",
                description =
                        "repair, split, merge, balance-replicas or balance-leaders. Default: all schedulers.")
        private @Nullable String name;

        List<String> names(FlareDb db) {
            return name != null
                    ? List.of(name)
                    : db.cluster().schedulers().stream().map(SchedulerInfo::name).toList();
        }
    }

    @Command(
            name = "pause",
            description = "Stop a scheduler from starting steps.",
            footer =
                    "%nSteps in flight continue. The pause is stored in the cluster and lasts until"
                            + " 'scheduler resume'. While repair is paused, lost replicas are not rebuilt.")
    static final class PauseScheduler extends SchedulerChange {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            names(db).forEach(db.cluster()::pauseScheduler);
            return output.acknowledge("paused");
        }
    }

    @Command(name = "resume", description = "Resume a paused scheduler.")
    static final class ResumeScheduler extends SchedulerChange {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            names(db).forEach(db.cluster()::resumeScheduler);
            return output.acknowledge("resumed");
        }
    }

    private static void print(List<SchedulerJson> schedulers, Output output) {
        Table states = new Table("SCHEDULER", "STATE", "STEPS");
        Table steps =
                new Table("REGION", "SCHEDULER", "STEP", "FROM", "TO", "STARTED", "LAST ERROR");
        for (SchedulerJson scheduler : schedulers) {
            states.add(
                    List.of(
                            scheduler.name(),
                            scheduler.paused() ? "paused" : "running",
                            String.valueOf(scheduler.steps().size())));
            for (StepJson step : scheduler.steps()) {
                steps.add(
                        List.of(
                                step.region().toString(),
                                scheduler.name(),
                                step.action(),
                                Objects.toString(step.sourceStore(), "-"),
                                Objects.toString(step.targetStore(), "-"),
                                step.started(),
                                Objects.toString(step.lastError(), "-")));
            }
        }
        states.lines().forEach(output::line);
        if (schedulers.stream().anyMatch(scheduler -> !scheduler.steps().isEmpty())) {
            output.line("");
            steps.lines().forEach(output::line);
        }
    }

    private static SchedulerJson json(SchedulerInfo scheduler) {
        return new SchedulerJson(
                scheduler.name(),
                scheduler.paused(),
                scheduler.steps().stream().map(SchedulerCommand::json).toList());
    }

    private static StepJson json(StepInfo step) {
        return new StepJson(
                new Uint64(step.regionId()),
                step.action().name().toLowerCase(Locale.ROOT).replace('_', '-'),
                storeId(step.sourceStoreId()),
                storeId(step.targetStoreId()),
                step.started().truncatedTo(ChronoUnit.SECONDS).toString(),
                step.lastError().orElse(null));
    }

    private static @Nullable Uint64 storeId(OptionalLong id) {
        return id.isPresent() ? new Uint64(id.getAsLong()) : null;
    }
}
