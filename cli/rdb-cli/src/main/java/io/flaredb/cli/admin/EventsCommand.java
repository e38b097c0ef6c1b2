package io.flaredb.cli.admin;

import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.ClusterEvent;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import picocli.CommandLine.Command;

/** Implements {@code flaredb events}. */
@Command(name = "events", description = "List recent elections, store failures and repairs.")
public final class EventsCommand extends ClientCommand {
    record EventListJson(List<ClusterEventJson> events) {}

    record ClusterEventJson(String time, String severity, String message) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        List<ClusterEventJson> events =
                db.cluster().events().stream().map(EventsCommand::json).toList();
        if (output.isJson()) {
            output.json(new EventListJson(events));
        } else {
            Table table = new Table("TIME", "SEVERITY", "EVENT");
            events.forEach(
                    event -> table.add(List.of(event.time(), event.severity(), event.message())));
            table.lines().forEach(output::line);
        }
        return ExitCode.OK;
    }

    private static ClusterEventJson json(ClusterEvent event) {
        return new ClusterEventJson(
                event.time().truncatedTo(ChronoUnit.SECONDS).toString(),
                event.severity().name().toLowerCase(Locale.ROOT),
                event.message());
    }
}
