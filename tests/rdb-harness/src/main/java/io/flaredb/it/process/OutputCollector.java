package io.flaredb.it.process;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** Collects the lines of one output stream of a child process on a background thread. */
final class OutputCollector {
    private final Thread reader;

    @GuardedBy("this")
    private final List<String> lines = new ArrayList<>();

    OutputCollector(String name, InputStream stream) {
        // A virtual thread would pin one of the few carrier threads while it blocks on the pipe.
        reader = Thread.ofPlatform().daemon().name(name).start(() -> readAll(stream));
    }

    private void readAll(InputStream stream) {
        try (var in = new BufferedReader(new InputStreamReader(stream, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                synchronized (this) {
                    lines.add(line);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Waits for the end of the stream. Call this method only after the process has exited. */
    void awaitEnd() throws InterruptedException {
        reader.join();
    }

    synchronized List<String> lines() {
        return List.copyOf(lines);
    }

    synchronized Optional<String> first(Predicate<String> predicate) {
        return lines.stream().filter(predicate).findFirst();
    }

    String text() {
        return String.join("\n", lines());
    }
}
