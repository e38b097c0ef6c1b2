package io.flaredb.cli.kv;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.client.tso.Tso;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code flaredb tso}, which allocates timestamps. */
@Command(
        name = "tso",
        description = "Allocate timestamps that are unique and increasing across the cluster.")
public final class TsoCommand extends ClientCommand {
    @AtMost(Tso.MAX_COUNT)
    @Option(names = "--count", description = "Number of timestamps, from 1 to 262144. Default: 1.")
    private int count = 1;

    record TimestampsJson(Uint64 first, Uint64 last, int count) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        TimestampRange range = db.tso().next(count);
        if (output.isJson()) {
            output.json(
                    new TimestampsJson(
                            new Uint64(range.first()), new Uint64(range.last()), range.count()));
        } else {
            for (int i = 0; i < range.count(); i++) {
                output.line(Long.toUnsignedString(range.first() + i));
            }
        }
        return ExitCode.OK;
    }
}
