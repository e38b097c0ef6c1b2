package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.torture.nemesis.Fault.Injection;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.workload.OperationStats;
import org.junit.jupiter.api.Test;

class TimelineTest {
    private final Timeline timeline = new Timeline(new OperationStats());

    @Test
    void logsButDoesNotCountFaultWithoutEffect() {
        timeline.recordInjection(FaultType.KILL, new Injection("kill -9 server-1", true));
        timeline.recordInjection(FaultType.KILL, new Injection("kill -9 no server", false));
        timeline.recordInjection(FaultType.PD, new Injection("pd is already down", false));

        assertThat(timeline.summary()).isEqualTo("kill:1");
        assertThat(timeline.lines()).hasSize(3);
    }
}
