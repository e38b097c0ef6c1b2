package io.flaredb.fuzz;

import io.flaredb.fuzz.harness.FuzzHarness;
import io.flaredb.fuzz.harness.FuzzTarget;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Connects a fuzz target to Jazzer's standalone driver, which {@code scripts/fuzz.sh} starts. */
public final class JazzerEntryPoint {
    private static @Nullable FuzzHarness harness;

    private JazzerEntryPoint() {}

    /** Prints the names of the targets. */
    public static void main(String[] args) {
        FuzzTargets.names().forEach(System.out::println);
    }

    /**
     * Creates the target, and writes and runs its seeds.
     *
     * @param args the target's name; the system properties {@code flaredb.fuzz.data} and {@code
     *     flaredb.fuzz.corpus} name the directories for its files and its seeds
     */
    public static void fuzzerInitialize(String[] args) throws Exception {
        FuzzTarget target = FuzzTargets.create(args[0], directory("flaredb.fuzz.data"));
        harness = new FuzzHarness(target);
        target.prepare();
        List<byte[]> seeds = target.seeds();
        for (int i = 0; i < seeds.size(); i++) {
            Files.write(directory("flaredb.fuzz.corpus").resolve("seed-" + i), seeds.get(i));
        }
        // Instrumenting the classes takes many seconds, which should not count as fuzzing time.
        // It also allocates, so the harness does not check these runs.
        for (byte[] seed : seeds) {
            target.prepare();
            target.run(seed);
        }
    }

    public static void fuzzerTestOneInput(byte[] input) throws Exception {
        Objects.requireNonNull(harness).run(input);
    }

    private static Path directory(String property) throws IOException {
        return Files.createDirectories(
                Path.of(Objects.requireNonNull(System.getProperty(property), property)));
    }
}
