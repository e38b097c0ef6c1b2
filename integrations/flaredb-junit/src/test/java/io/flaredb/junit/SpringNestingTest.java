package io.flaredb.junit;

import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.testkit.engine.EventConditions.finishedWithFailure;
import static org.junit.platform.testkit.engine.TestExecutionResultConditions.message;

import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.platform.testkit.engine.EngineExecutionResults;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

class SpringNestingTest {
    @SpringJUnitConfig(SpringStoresTest.NoClient.class)
    abstract static class Base {
        @Nested
        class Inherited {
            @Test
            void test() {}
        }
    }

    @WithFlareDb
    static class Annotated extends Base {}

    /** Spring configures a nested class by the class that declares it, and not by the subclass. */
    @Test
    void refusesANestedTestWhoseBeanItCannotReplace() {
        EngineExecutionResults results =
                EngineTestKit.engine("junit-jupiter")
                        .selectors(selectClass(Annotated.class))
                        .execute();

        results.testEvents().assertStatistics(tests -> tests.started(0));
        results.containerEvents()
                .assertThatEvents()
                .haveExactly(
                        1,
                        finishedWithFailure(message(text -> text.contains("real FlareDb bean"))));
    }
}
