package io.flaredb.compare.micro;

import io.flaredb.pd.tso.HighWaterMarkStore;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.rpc.time.TaskScheduler;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Threads;
import org.openjdk.jmh.annotations.Warmup;

/** Measures the timestamp oracle with an in-memory high-water mark. */
@State(Scope.Benchmark)
@BenchmarkMode(Mode.Throughput)
@OutputTimeUnit(TimeUnit.SECONDS)
@Warmup(iterations = 5, time = 2)
@Measurement(iterations = 5, time = 2)
@Fork(1)
@SuppressWarnings("NullAway.Init") // set up by JMH
public class TimestampBench {
    private TimestampOracle oracle;

    /** Starts an oracle. */
    @Setup
    public void start() {
        HighWaterMarkStore memory =
                new HighWaterMarkStore() {
                    private long persisted;

                    @Override
                    public synchronized long load() {
                        return persisted;
                    }

                    @Override
                    public synchronized void persist(long highWaterMark) {
                        persisted = highWaterMark;
                    }
                };
        // Use a large window, because this benchmark allocates faster than the clock advances.
        oracle =
                TimestampOracle.start(
                        TaskScheduler.SYSTEM,
                        memory,
                        System::currentTimeMillis,
                        Duration.ofHours(1));
    }

    /** Stops the oracle's background thread. */
    @TearDown
    public void close() {
        oracle.close();
    }

    /** Allocates one timestamp without contention. */
    @Benchmark
    public long uncontended() {
        return oracle.allocate(1);
    }

    /** Allocates one timestamp while a second thread does the same. */
    @Benchmark
    @Threads(2)
    public long contended() {
        return oracle.allocate(1);
    }
}
