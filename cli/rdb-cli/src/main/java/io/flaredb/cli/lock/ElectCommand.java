package io.flaredb.cli.lock;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.Waits;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.ElectionListener;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.watch.Watch;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb elect}, which campaigns in a leader election or observes it. */
@Command(
        name = "elect",
        description = "Campaign in a leader election, or observe it.",
        footer = {
            "%nA candidate prints one line when it is elected, and leads until Ctrl-C or SIGTERM."
                    + " It exits with 8 if it loses the leadership. An observer prints one line"
                    + " for the current state and for each change. The fields are tab-separated:",
            "  leader TOKEN VALUE",
            "  none",
            "%nExamples:",
            "  flaredb elect elections/scheduler node-1:8080",
            "  flaredb elect elections/scheduler --observe"
        })
public final class ElectCommand extends ContenderCommand {

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "VALUE",
            description = "The value that the leader publishes, such as its address.")
    private @Nullable String value;

    @Option(names = "--observe", description = "Print the leaders instead of campaigning.")
    private boolean observe;

    @AtMost(Integer.MAX_VALUE)
    @Option(
            names = "--count",
            description = "With --observe, exit after N lines. Default: no limit.")
    private @Nullable Integer count;

    record LeaderJson(String type, Uint64 token, Bytes value) {}

    @Override
    ExitCode contend(FlareDb db, Bytes name, Output output) throws InterruptedException {
        if (observe == (value != null)) {
            throw new UsageException("specify exactly one of VALUE and --observe");
        }
        Election election = db.recipes().election(name, ttl);
        if (value == null) {
            return observe(election, output);
        }
        if (count != null) {
            throw new UsageException("--count requires --observe");
        }
        Bytes published = options.decode("VALUE", value);
        String label = "election \"" + output.encoded(name) + '"';
        reportIfWaiting(db, name, output);
        Optional<Leadership> won = acquire(timeout -> election.tryCampaign(published, timeout));
        if (won.isEmpty()) {
            throw new CommandException(ExitCode.CONFLICT, label + " has another leader");
        }
        try (Leadership leadership = won.get()) {
            print(Optional.of(new ElectedLeader(published, leadership.token())), output);
            Waits.await(lossOf(leadership));
        }
        throw new CommandException(ExitCode.LOCK_LOST, "the leadership of " + label + " was lost");
    }

    private ExitCode observe(Election election, Output output) throws InterruptedException {
        CompletableFuture<Void> finished = new CompletableFuture<>();
        ElectionListener printer =
                new ElectionListener() {
                    private long printed;

                    @Override
                    public void onLeader(Optional<ElectedLeader> leader) {
                        if (!finished.isDone()) {
                            print(leader, output);
                        }
                        if (count != null && ++printed == count) {
                            finished.complete(null);
                        }
                    }

                    @Override
                    public void onError(Throwable error) {
                        finished.completeExceptionally(error);
                    }
                };
        try (Watch ignored = election.observe(printer)) {
            Waits.await(finished);
        }
        return ExitCode.OK;
    }

    private static void print(Optional<ElectedLeader> current, Output output) {
        if (current.isPresent()) {
            Uint64 token = new Uint64(current.get().token());
            Bytes published = current.get().value();
            output.result(
                    new LeaderJson("leader", token, published),
                    "leader\t" + token + '\t' + output.encoded(published));
        } else {
            output.result(Map.of("type", "none"), "none");
        }
        output.finish();
    }
}
