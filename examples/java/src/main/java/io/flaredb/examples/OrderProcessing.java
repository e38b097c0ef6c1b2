package io.flaredb.examples;

import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import java.time.Duration;
import java.util.Map;
import java.util.stream.IntStream;

/** Admits orders through a {@link RateLimiter}, and ships them from a {@link WorkQueue}. */
public final class OrderProcessing {
    private static final Map<String, Integer> ORDERS = Map.of("ada", 25, "grace", 4);
    private static final int WORKERS = 4;

    private OrderProcessing() {}

    public static void main(String[] args) {
        ExampleRunner.run(db -> {
            RateLimiter limiter = new RateLimiter(db, 10, Duration.ofMinutes(10));
            WorkQueue queue = new WorkQueue(db);
            TypedKv<Long> shipped = db.typed("examples/shipped/", Codec.LONG);

            ORDERS.forEach((user, count) -> {
                for (int i = 0; i < count; i++) {
                    if (limiter.tryAcquire(user)) {
                        queue.submit(user);
                    }
                }
            });
            IntStream.range(0, WORKERS)
                    .parallel()
                    .forEach(worker -> {
                        boolean hasMore = true;
                        while (hasMore) {
                            hasMore =
                                    queue.processNext(
                                            (tx, user) -> shipped.in(tx).increment(user, 1));
                        }
                    });
            shipped.scan()
                    .forEach(each ->
                            System.out.println(
                                    each.key()
                                            + ": "
                                            + ORDERS.get(each.key())
                                            + " ordered, "
                                            + each.value()
                                            + " shipped"));
        });
    }
}
