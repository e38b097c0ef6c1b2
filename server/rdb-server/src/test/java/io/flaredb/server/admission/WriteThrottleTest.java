package io.flaredb.server.admission;

import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Region;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.server.TestStores;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class WriteThrottleTest {
    @Test
    void delaysBulkWritesOnlyWhileLevel0HasManyFiles() {
        AtomicLong files = new AtomicLong(30);
        try (var throttle =
                new WriteThrottle(
                        TaskScheduler.SYSTEM,
                        files::get,
                        ServerEnvironment.DEFAULT.newMetricGroup())) {
            await().atMost(TestStores.DEADLINE).until(() -> isDelayed(throttle));
            files.set(4);
            await().atMost(TestStores.DEADLINE).until(() -> !isDelayed(throttle));
        }
    }

    private static boolean isDelayed(WriteThrottle throttle) {
        var permit = throttle.acquire(Region.getDefaultInstance(), 4_096, null);
        boolean isDelayed = !permit.isDone();
        permit.join().complete(true);
        return isDelayed;
    }
}
