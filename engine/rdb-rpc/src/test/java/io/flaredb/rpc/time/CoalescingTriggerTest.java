package io.flaredb.rpc.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class CoalescingTriggerTest {
    @Test
    void queuesItsTaskOnceAfterTheExecutorHasFailedToStartAThread() {
        List<Runnable> queue = new ArrayList<>();
        AtomicBoolean fails = new AtomicBoolean(true);
        var trigger =
                new CoalescingTrigger(
                        task -> {
                            if (fails.getAndSet(false)) {
                                throw new OutOfMemoryError("unable to create native thread");
                            }
                            queue.add(task);
                        },
                        () -> {});
        assertThatThrownBy(trigger::run).isInstanceOf(OutOfMemoryError.class);

        trigger.run();
        trigger.run();

        assertThat(queue).hasSize(1);
    }
}
