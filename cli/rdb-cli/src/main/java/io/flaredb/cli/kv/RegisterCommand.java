package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.InterruptOnShutdown;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.recipe.Registration;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb register}, which keeps a key present while it runs. */
@Command(
        name = "register",
        description = "Keep a CAS key present until this command is stopped.",
        footer = {
            "%nThe key survives outages of the cluster, and is created again if it is deleted."
                    + " Ctrl-C or SIGTERM deletes it.",
            "%nExample:",
            "  flaredb register services/api/1 10.0.0.1:8080"
        })
public final class RegisterCommand extends ClientCommand {
    @Parameters(index = "0", paramLabel = "KEY", description = "The CAS key.")
    private String key;

    @Parameters(index = "1", paramLabel = "VALUE", description = "The value, such as an address.")
    private String value;

    @Between(min = "1s", max = "3650d")
    @Option(
            names = "--ttl",
            description = "How long the key outlives a crash of this process. Default: 10s.")
    private Duration ttl = Recipes.DEFAULT_TTL;

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        Bytes decodedKey = options.decode("KEY", key);
        Bytes decodedValue = options.decode("VALUE", value);
        try (InterruptOnShutdown ignored = InterruptOnShutdown.ofThisThread();
                Registration ignored2 = db.recipes().register(decodedKey, decodedValue, ttl)) {
            output.acknowledge("registered");
            output.finish();
            new CountDownLatch(1).await(); // until a signal interrupts this thread
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return ExitCode.OK;
    }
}
