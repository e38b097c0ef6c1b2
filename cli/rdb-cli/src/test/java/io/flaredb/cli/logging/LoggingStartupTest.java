package io.flaredb.cli.logging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.core.Context;
import java.io.IOException;
import java.io.PrintStream;
import java.net.URL;
import java.net.URLClassLoader;
import java.time.Duration;
import java.util.Collections;
import java.util.Enumeration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;
import org.slf4j.spi.SLF4JServiceProvider;
import picocli.CommandLine;

class LoggingStartupTest {
    private static final Duration DEADLINE = Duration.ofSeconds(60);

    private final CompletableFuture<Boolean> initializing = new CompletableFuture<>();
    private final CompletableFuture<Boolean> resume = new CompletableFuture<>();

    @Test
    void waitsWhileAnotherThreadInitializesSlf4j() throws Exception {
        try (URLClassLoader loader = new PausingLoader()) {
            Class<?> factory = loader.loadClass(LoggerFactory.class.getName());
            Class<?> logging = loader.loadClass(Logging.class.getName());
            Class<?> level = loader.loadClass(LogLevel.class.getName());
            FutureTask<Object> configure =
                    new FutureTask<>(() ->
                            logging.getMethod("configure", level, PrintStream.class)
                                    .invoke(null, level.getField("OFF").get(null), System.err));
            try {
                Thread.ofPlatform()
                        .start(
                                new FutureTask<>(
                                        () -> factory.getMethod("getILoggerFactory").invoke(null)));
                assertThat(initializing).succeedsWithin(DEADLINE);
                Thread thread = Thread.ofPlatform().start(configure);
                await().atMost(DEADLINE)
                        .until(() ->
                                configure.isDone()
                                        || thread.getState() == Thread.State.TIMED_WAITING);
            } finally {
                resume.complete(true);
            }

            assertThat(configure).succeedsWithin(DEADLINE);
        }
    }

    /** Loads a separate copy of SLF4J, and pauses its initialization. */
    private final class PausingLoader extends URLClassLoader {
        PausingLoader() {
            super(
                    Stream.of(
                                    Logging.class,
                                    LoggerFactory.class,
                                    LoggerContext.class,
                                    Context.class,
                                    CommandLine.class)
                            .map(type -> type.getProtectionDomain().getCodeSource().getLocation())
                            .toArray(URL[]::new),
                    ClassLoader.getPlatformClassLoader());
        }

        @Override
        public Enumeration<URL> findResources(String name) throws IOException {
            if (name.endsWith(SLF4JServiceProvider.class.getName())) {
                initializing.complete(true);
                resume.join();
            }
            // FlareDB's configurator would redirect java.util.logging for the whole JVM.
            return name.endsWith(Configurator.class.getName())
                    ? Collections.emptyEnumeration()
                    : super.findResources(name);
        }
    }
}
