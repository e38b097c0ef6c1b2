package io.flaredb.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.testkit.engine.EventConditions.finishedWithFailure;
import static org.junit.platform.testkit.engine.TestExecutionResultConditions.message;

import io.flaredb.client.FlareDb;
import io.flaredb.client.typed.Codec;
import java.util.Objects;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.platform.testkit.engine.EngineExecutionResults;
import org.junit.platform.testkit.engine.EngineTestKit;

/** Runs each static nested class in a JUnit engine of its own. */
class FlareDbExtensionTest {
    private static final String PARALLEL = "junit.jupiter.execution.parallel.";

    @Test
    void givesEachParallelTestOneStoreForItsWholeLifecycle() {
        assertPasses(PerTest.class, 2);
    }

    @Test
    void sharesAStoreWithNestedClassesUnlessTheyAreAnnotated() {
        assertPasses(PerClass.class, 3);
    }

    @Test
    void closesAndDeletesTheStoreOfAFailedTest() {
        engine(Failing.class)
                .execute()
                .testEvents()
                .assertThatEvents()
                .haveExactly(1, finishedWithFailure(message("failed after 1 write")));

        TemporaryStore store = Objects.requireNonNull(Failing.store);
        assertThat(store.directory()).doesNotExist();
        assertThatThrownBy(() -> increment(store.db())).hasMessageContaining("closed");
    }

    @Test
    void rejectsBeforeAllWithoutASharedStore() {
        engine(UnsharedBeforeAll.class)
                .execute()
                .containerEvents()
                .assertThatEvents()
                .haveExactly(
                        1, finishedWithFailure(message(text -> text.contains("perClass = true"))));
    }

    private static void assertPasses(Class<?> fixture, int tests) {
        EngineExecutionResults results = engine(fixture).execute();
        assertThat(results.allEvents().failed().list()).isEmpty();
        assertThat(results.testEvents().succeeded().count()).isEqualTo(tests);
    }

    private static EngineTestKit.Builder engine(Class<?> fixture) {
        return EngineTestKit.engine("junit-jupiter")
                .configurationParameter(PARALLEL + "enabled", "true")
                .configurationParameter(PARALLEL + "config.executor-service", "worker_thread_pool")
                .configurationParameter(PARALLEL + "config.strategy", "fixed")
                .configurationParameter(PARALLEL + "config.fixed.parallelism", "4")
                .selectors(selectClass(fixture));
    }

    private static long increment(FlareDb db) {
        return db.typed("", Codec.LONG).increment("counter", 1).value();
    }

    @WithFlareDb
    @Execution(ExecutionMode.CONCURRENT)
    static class PerTest {
        private static final CyclicBarrier BOTH_RUNNING = new CyclicBarrier(2);

        PerTest(FlareDb db) {
            assertThat(increment(db)).isEqualTo(1);
        }

        @BeforeEach
        void before(FlareDb db) {
            assertThat(increment(db)).isEqualTo(2);
        }

        @AfterEach
        void after(FlareDb db) {
            assertThat(increment(db)).isEqualTo(4);
        }

        @Nested
        class Inner {
            @RepeatedTest(2)
            void writes(FlareDb db) throws Exception {
                BOTH_RUNNING.await(3, TimeUnit.MINUTES);
                assertThat(increment(db)).isEqualTo(3);
            }
        }
    }

    @WithFlareDb(perClass = true)
    static class PerClass {
        @BeforeAll
        static void before(FlareDb db) {
            assertThat(increment(db)).isEqualTo(1);
        }

        @Test
        void writes(FlareDb db) {
            assertThat(increment(db)).isEqualTo(2);
        }

        @AfterAll
        static void after(FlareDb db) {
            assertThat(increment(db)).isEqualTo(4);
        }

        @Nested
        class Sharing {
            @Test
            void writes(FlareDb db) {
                assertThat(increment(db)).isEqualTo(3);
            }
        }

        @Nested
        @WithFlareDb
        class Separate {
            @Test
            void writes(FlareDb db) {
                assertThat(increment(db)).isEqualTo(1);
            }
        }
    }

    @WithFlareDb
    static class Failing {
        static volatile @Nullable TemporaryStore store;

        @RegisterExtension
        static final AfterEachCallback CAPTURE =
                context ->
                        store =
                                context.getStore(FlareDbExtension.NAMESPACE)
                                        .get(context.getUniqueId(), TemporaryStore.class);

        @Test
        void fails(FlareDb db) {
            long writes = increment(db);
            Thread.currentThread().interrupt();
            throw new AssertionError("failed after " + writes + " write");
        }
    }

    @WithFlareDb
    static class UnsharedBeforeAll {
        @BeforeAll
        static void before(FlareDb db) {
            increment(db);
        }

        @Test
        void isNotReached() {}
    }
}
