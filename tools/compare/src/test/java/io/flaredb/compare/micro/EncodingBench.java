package io.flaredb.compare.micro;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.concurrent.TimeUnit;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.Warmup;

/** Measures the encoding and decoding of Raft log commands. */
@State(Scope.Benchmark)
@BenchmarkMode(Mode.Throughput)
@OutputTimeUnit(TimeUnit.SECONDS)
@Warmup(iterations = 5, time = 2)
@Measurement(iterations = 5, time = 2)
@Fork(1)
public class EncodingBench {
    private final BenchData records = new BenchData();
    private final RaftCommand swap =
            new RaftCommand.Write(
                    new Command.CompareAndSwap(
                            records.key(7), 3, records.value(), ExpiryChange.KEEP));
    private final byte[] encoded = RaftCommandCodec.encode(swap);

    /** Encodes a CAS command. */
    @Benchmark
    public byte[] encode() {
        return RaftCommandCodec.encode(swap);
    }

    /** Decodes a CAS command. */
    @Benchmark
    public RaftCommand decode() {
        return RaftCommandCodec.decode(encoded);
    }
}
