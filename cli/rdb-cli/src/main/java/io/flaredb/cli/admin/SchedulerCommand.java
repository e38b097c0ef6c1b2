package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.SchedulerInfo.StepInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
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

    record SchedulerJson(String name, boolean paused, List<JsonFields> steps) {}

    @Command(name = "list", description = "List the schedulers and their steps in flight.")
    static final class ListSchedulers extends ClientCommand {
        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<SchedulerInfo> schedulers = db.cluster().schedulers();
            return output.result(
                    Map.of("schedulers", schedulers.stream().map(SchedulerCommand::json).toList()),
                    () -> print(schedulers, output));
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

    private record Step(String scheduler, StepInfo info) {}

    private static void print(List<SchedulerInfo> schedulers, Output output) {
        output.table(
                new Table<>(schedulers)
                        .column("SCHEDULER", SchedulerInfo::name)
                        .column("STATE", scheduler -> scheduler.paused() ? "paused" : "running")
                        .column("STEPS", scheduler -> scheduler.steps().size()));
        List<Step> steps = new ArrayList<>();
        for (SchedulerInfo scheduler : schedulers) {
            scheduler.steps().forEach(step -> steps.add(new Step(scheduler.name(), step)));
        }
        if (!steps.isEmpty()) {
            output.line("");
            output.table(
                    new Table<>(steps)
                            .unsigned("REGION", step -> step.info().regionId())
                            .column("SCHEDULER", Step::scheduler)
                            .column("STEP", step -> step.info().action())
                            .column("FROM", step -> step.info().sourceStoreId())
                            .column("TO", step -> step.info().targetStoreId())
                            .column("STARTED", step -> step.info().started())
                            .column("LAST ERROR", step -> step.info().lastError()));
        }
    }

    private static SchedulerJson json(SchedulerInfo scheduler) {
        return new SchedulerJson(
                scheduler.name(),
                scheduler.paused(),
                scheduler.steps().stream().map(SchedulerCommand::json).toList());
    }

    private static JsonFields json(StepInfo step) {
        return new JsonFields()
                .addUnsigned("region", step.regionId())
                .add("action", step.action())
                .add("source_store", step.sourceStoreId())
                .add("target_store", step.targetStoreId())
                .add("started", step.started())
                .add("last_error", step.lastError());
    }
}
