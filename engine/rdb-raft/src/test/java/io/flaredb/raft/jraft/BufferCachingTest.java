package io.flaredb.raft.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.shaded.jraft.util.ByteBufferCollector;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

class BufferCachingTest {
    /** Runs in a separate JVM, because JRaft reads the setting once during class initialization. */
    @Test
    void doesNotCacheMessageBuffers() throws IOException {
        Process process =
                new ProcessBuilder(
                                List.of(
                                        Path.of(System.getProperty("java.home"), "bin", "java")
                                                .toString(),
                                        "-Dslf4j.internal.verbosity=ERROR",
                                        "-cp",
                                        System.getProperty("java.class.path"),
                                        BufferCachingTest.class.getName()))
                        .redirectError(ProcessBuilder.Redirect.INHERIT)
                        .start();
        try (var output = process.inputReader()) {
            assertThat(output.readLine()).isEqualTo("recycled: false");
        } finally {
            process.destroyForcibly().onExit().join();
        }
    }

    @SuppressWarnings("SystemOut") // read by the test
    public static void main(String[] args) {
        ByteBufferCollector buffer = ByteBufferCollector.allocateByRecyclers(1 << 20);
        System.out.println("recycled: " + buffer.recycle());
    }
}
