package io.flaredb.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class CpuTimeTest {
    @Test
    void subtractsAnEarlierReading() {
        CpuTime before = new CpuTime(Duration.ofSeconds(1), Duration.ofSeconds(2));
        CpuTime after = new CpuTime(Duration.ofSeconds(4), Duration.ofSeconds(9));

        assertThat(after.since(before))
                .isEqualTo(new CpuTime(Duration.ofSeconds(3), Duration.ofSeconds(7)));
        assertThat(CpuTime.UNKNOWN.since(before)).isEqualTo(CpuTime.UNKNOWN);
    }

    @Test
    void serverTimeIsKnownOnlyIfEveryServerRuns() throws Exception {
        ProcessHandle self = ProcessHandle.current();
        Process exited = new ProcessBuilder("true").start().onExit().get();

        assertThat(CpuTime.read(List.of(self)).servers()).isPositive();
        assertThat(CpuTime.read(List.of(self, exited.toHandle())).servers()).isNull();
        assertThat(CpuTime.read(List.of()).servers()).isNull();
    }
}
