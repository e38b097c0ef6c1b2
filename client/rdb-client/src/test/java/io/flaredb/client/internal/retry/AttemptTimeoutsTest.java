package io.flaredb.client.internal.retry;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.limit.ProtocolTimeouts;
import org.junit.jupiter.api.Test;

class AttemptTimeoutsTest {
    @Test
    void defaultAttemptOutlastsTheWaitInALeadersQueue() {
        Deadline deadline = Deadline.after(FlareDbOptions.defaults().timeout());

        assertThat(AttemptTimeouts.nanos(deadline, 0))
                .isGreaterThan(ProtocolTimeouts.MAX_QUEUE_WAIT.toNanos());
    }
}
