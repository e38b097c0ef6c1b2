package io.flaredb.compare.feature;

import io.flaredb.bench.load.RequestWindow;
import io.flaredb.bench.load.Sleeper;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.ScanOptions;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Implements {@code bench-feature.sh expiry}, which measures how late simultaneous deadlines
 * expire.
 */
@Command(
        name = "expiry",
        description =
                "Write keys that share one deadline, and measure how long after it they are gone."
                        + " Writes keys with the prefix \"bench-expiry-\".")
final class BenchExpiryCommand extends ClientCommand {
    private static final Bytes VALUE = Bytes.wrap(new byte[128]);
    private static final Duration MIN_TTL = Duration.ofMillis(1);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
    private static final Duration MAX_DELAY = Duration.ofMinutes(10);

    @AtMost(100_000_000)
    @Option(names = "--keys", description = "Number of keys. Default: 100000.")
    private int keys = 100_000;

    @Option(
            names = "--ttl",
            paramLabel = "DURATION",
            description =
                    "Time from the first write to the deadline. It must suffice to write all keys."
                            + " Default: 20s.")
    private Duration ttl = Duration.ofSeconds(20);

    record ResultJson(int keys, long delayMs) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) throws InterruptedException {
        String prefix = "bench-expiry-" + System.currentTimeMillis() + "-";
        KeyRange range = KeyRange.startingWith(Bytes.utf8(prefix));
        db.cas().count(range); // connects, so that the writes start without a delay
        long deadline = System.nanoTime() + ttl.toNanos();
        RequestWindow.SMALL_REQUESTS.send(
                keys,
                i ->
                        db.cas()
                                .async()
                                .put(Bytes.utf8(prefix + i), VALUE, Expiry.after(until(deadline))));
        Sleeper.sleep(Duration.ofNanos(deadline - System.nanoTime()));
        // A cursor, because a consistent scan could pause the deletions that are being measured.
        while (db.cas().scan(range, ScanOptions.DEFAULT.withLimit(1)).iterator().hasNext()) {
            if (System.nanoTime() - deadline > MAX_DELAY.toNanos()) {
                throw new CommandException(
                        ExitCode.FAILED,
                        "keys still exist %d minutes after their deadline"
                                .formatted(MAX_DELAY.toMinutes()));
            }
            Sleeper.sleep(POLL_INTERVAL);
        }
        long delay = Duration.ofNanos(System.nanoTime() - deadline).toMillis();
        return output.result(
                new ResultJson(keys, delay),
                keys + " keys were gone " + delay + " ms after their deadline");
    }

    private Duration until(long deadline) {
        Duration remaining = Duration.ofNanos(deadline - System.nanoTime());
        if (remaining.compareTo(MIN_TTL) < 0) {
            throw new CommandException(
                    ExitCode.FAILED,
                    "writing %d keys took longer than --ttl (%d ms); use a longer --ttl"
                            .formatted(keys, ttl.toMillis()));
        }
        return remaining;
    }
}
