package io.flaredb.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.abort;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectMethod;

import io.flaredb.testlog.TestOutputListener;
import io.flaredb.testlog.TestSeed;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs sample tests under a second {@link TestOutputListener}, which replaces {@code System.out}.
 */
@Isolated
class TestOutputTest {
    private static volatile boolean runningSample;

    /** The input of the tests below. It does not fail if an IDE runs it directly. */
    static class Sample {
        @Test
        void passes() {
            System.err.println("noise");
        }

        @Test
        void lacksAProgram() {
            abort("requires gcc");
        }

        @Test
        void fails() {
            var _ = TestSeed.get();
            IntStream.range(0, 1_000).forEach(i -> System.err.println("line " + i));
            assertThat(runningSample).isFalse();
        }
    }

    /** A class that fails before any of its tests starts. */
    static class BrokenSample {
        @BeforeAll
        static void start() {
            assertThat(runningSample).isFalse();
        }

        @Test
        @Tag("ci")
        void neverStarts() {}
    }

    /** A class that is skipped before any of its tests starts. */
    static class SkippedSample {
        @BeforeAll
        static void start() {
            abort("requires a browser");
        }

        @Test
        void first() {}

        @Test
        void second() {}
    }

    @Test
    void summaryCountsASkippedTestAndNamesWhatItLacks() {
        assertThat(consoleOf("lacksAProgram"))
                .contains("Tests run: 0, Failures: 0, Skipped: 1")
                .contains("skipped Sample.lacksAProgram: requires gcc");
    }

    @Test
    void summaryCountsEveryTestOfASkippedClass() {
        assertThat(consoleOf(selectClass(SkippedSample.class)))
                .contains("Tests run: 0, Failures: 0, Skipped: 2")
                .contains("first: requires a browser", "second: requires a browser");
    }

    @Test
    void outputOfAPassingTestGoesOnlyToItsFile() {
        PrintStream errors = System.err;

        assertThat(consoleOf("passes"))
                .contains("Tests run: 1, Failures: 0")
                .doesNotContain("noise");
        assertThat(Path.of("target/test-output", Sample.class.getName() + ".log"))
                .content()
                .contains("noise");
        assertThat(System.err).isSameAs(errors);
    }

    @Test
    void failureShowsItsLastLines() {
        assertThat(consoleOf("fails")).contains("line 999").doesNotContain("line 500");
    }

    @Test
    void summaryNamesAFailedTestWithItsLogItsSeedAndTheCommandThatRepeatsIt() {
        long seed = TestSeed.get();
        Path log = Path.of("target/test-output", Sample.class.getName() + ".log");

        assertThat(consoleOf("fails"))
                .endsWith(
                        """
                        Tests run: 1, Failures: 1, Skipped: 0
                          FAILED TestOutputTest$Sample#fails
                            log:    %s
                            seed:   %d
                            repeat: mvn -pl :rdb-sample -am package -Dtest='TestOutputTest$Sample#fails' \
                        -Dsurefire.failIfNoSpecifiedTests=false -Dflaredb.seed=%2$d
                        """
                                .formatted(log.toAbsolutePath(), seed));
    }

    @Test
    void commandRepeatsAClassThatFailedToStartWithItsTaggedTests() {
        assertThat(consoleOf(selectClass(BrokenSample.class)))
                .contains("FAILED TestOutputTest$BrokenSample\n", "seed:   none")
                .endsWith(
                        "-Dtest='TestOutputTest$BrokenSample' -Dsurefire.failIfNoSpecifiedTests=false -Pci\n");
    }

    private static String consoleOf(String method) {
        return consoleOf(selectMethod(Sample.class, method));
    }

    private static String consoleOf(DiscoverySelector tests) {
        assumeFalse(Boolean.getBoolean("flaredb.test.console"), "the listener is turned off");
        runningSample = true;
        ByteArrayOutputStream console = new ByteArrayOutputStream();
        PrintStream original = System.out;
        System.setOut(new PrintStream(console, true, UTF_8));
        try {
            LauncherFactory.create(
                            LauncherConfig.builder()
                                    .enableTestExecutionListenerAutoRegistration(false)
                                    .build())
                    .execute(
                            LauncherDiscoveryRequestBuilder.request()
                                    .selectors(tests)
                                    .configurationParameter("flaredb.module", "rdb-sample")
                                    .build(),
                            new TestOutputListener());
        } finally {
            System.setOut(original);
            runningSample = false;
        }
        return console.toString(UTF_8);
    }
}
