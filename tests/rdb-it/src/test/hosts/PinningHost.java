import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.typed.Codec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ThreadLocalRandom;

/**
 * An application whose virtual threads make some calls while they hold a monitor. It embeds a store,
 * unless the property "endpoints" is set.
 */
public class PinningHost {
    private static final int THREADS = 200;
    private static final int ROUNDS = 20;

    public static void main(String[] args) throws Exception {
        var options = FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(60));
        String endpoints = System.getProperty("endpoints");
        try (FlareDb db =
                        endpoints == null
                                ? FlareDb.openEmbedded(Path.of(args[0]), options)
                                : FlareDb.connect(endpoints, options);
                var executor = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Callable<Void>> workers = new ArrayList<>();
            for (int i = 0; i < THREADS; i++) {
                String prefix = i + "/";
                workers.add(() -> work(db, prefix));
            }
            for (var result : executor.invokeAll(workers)) {
                result.get();
            }
        }
    }

    private static Void work(FlareDb db, String prefix) throws InterruptedException {
        for (int round = 0; round < ROUNDS; round++) {
            if (ThreadLocalRandom.current().nextInt(20) == 0) {
                synchronized (prefix) {
                    use(db, prefix);
                }
            } else {
                use(db, prefix);
            }
        }
        return null;
    }

    private static void use(FlareDb db, String prefix) throws InterruptedException {
        var values = db.typed(prefix, Codec.LONG);
        db.recipes().lock("locks/" + prefix).acquire().close();
        values.put("a", values.count());
        values.update("a", old -> old.orElseThrow() + 1);
        db.transaction(tx -> {
            values.in(tx).put("b", values.in(tx).get("a").orElseThrow().value());
            return true;
        });
    }
}
