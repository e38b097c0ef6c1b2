package io.flaredb.compare.feature;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.Waits;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.client.FlareDb;
import io.flaredb.client.tso.AsyncTso;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * Implements {@code bench-feature.sh tso}, which measures the throughput of the timestamp oracle.
 */
@Command(
        name = "tso",
        description = "Measure timestamps per second. Each call requests one timestamp.")
final class BenchTsoCommand extends ClientCommand {
    @AtMost(65_536)
    @Option(names = "--in-flight", description = "Number of concurrent calls. Default: 1024.")
    private int inFlight = 1_024;

    @AtMost(86_400)
    @Option(
            names = "--seconds",
            description = "Measurement time in seconds, from 1 to 86400. Default: 10.")
    private int seconds = 10;

    @Option(
            names = "--warm-up",
            paramLabel = "DURATION",
            description = "Warm-up time. Default: 10s.")
    private Duration warmUp = Duration.ofSeconds(10);

    record ResultJson(int inFlight, long timestampsPerSecond) {}

    @Override
    protected Executor executor() {
        return Runnable::run; // the callbacks only start the next call
    }

    @Override
    protected ExitCode run(FlareDb db, Output output) throws InterruptedException {
        new Run(db.tso().async(), warmUp).measure(inFlight);
        long rate = new Run(db.tso().async(), Duration.ofSeconds(seconds)).measure(inFlight);
        return output.result(
                new ResultJson(inFlight, rate),
                rate + " timestamps per second with " + inFlight + " calls in flight");
    }

    /** A closed loop: each completed call starts the next one until the time is up. */
    private static final class Run {
        private final AsyncTso tso;
        private final long startNanos = System.nanoTime();
        private final long durationNanos;
        private final LongAdder completed = new LongAdder();
        private final AtomicInteger running = new AtomicInteger();
        private final CompletableFuture<Void> done = new CompletableFuture<>();

        Run(AsyncTso tso, Duration duration) {
            this.tso = tso;
            this.durationNanos = duration.toNanos();
        }

        /** Returns the timestamps per second, or throws the failure of the first failed call. */
        long measure(int inFlight) throws InterruptedException {
            running.set(inFlight);
            for (int i = 0; i < inFlight; i++) {
                call();
            }
            Waits.await(done);
            return Math.round(completed.sum() * 1e9 / (System.nanoTime() - startNanos));
        }

        private void call() {
            tso.next()
                    .whenComplete((_, failure) -> {
                        if (failure != null) {
                            done.completeExceptionally(failure);
                            return;
                        }
                        completed.increment();
                        if (System.nanoTime() - startNanos < durationNanos && !done.isDone()) {
                            call();
                        } else if (running.decrementAndGet() == 0) {
                            done.complete(null);
                        }
                    });
        }
    }
}
