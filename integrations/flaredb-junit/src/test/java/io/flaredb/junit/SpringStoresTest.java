package io.flaredb.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.client.typed.Codec;
import io.flaredb.client.typed.TypedKv;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Primary;
import org.springframework.test.context.TestPropertySource;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;

@WithFlareDb
@SpringJUnitConfig(SpringStoresTest.Application.class)
class SpringStoresTest {
    @Configuration
    static class Application {
        @Bean
        @Primary
        FlareDb orders() {
            throw new AssertionError("connected to the real cluster");
        }

        @Bean
        @Qualifier("cold")
        FlareDb archive() {
            throw new AssertionError("connected to the real cluster");
        }

        @Bean
        TypedKv<Long> counters(FlareDb db) {
            return db.typed("counters/", Codec.LONG);
        }
    }

    @Configuration
    static class NoClient {}

    @Autowired(required = false)
    TypedKv<Long> counters;

    @RepeatedTest(2)
    void beansAndParametersShareAnEmptyStore(FlareDb db) {
        assertThat(counters.increment("a", 1).value()).isEqualTo(1);
        assertThat(db.typed("counters/", Codec.LONG).increment("a", 1).value()).isEqualTo(2);
    }

    @Test
    void eachClientHasItsOwnStore(FlareDb primary, @Qualifier("cold") FlareDb archive) {
        counters.put("a", 1L);

        assertThat(primary.typed("counters/", Codec.LONG).count()).isEqualTo(1);
        assertThat(archive.typed("counters/", Codec.LONG).count()).isZero();
    }

    @Nested
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    @TestPropertySource(properties = "another=context")
    class InAnotherContext {
        @Autowired TypedKv<Long> own;

        @RepeatedTest(2)
        void aSharedInstanceGetsAnEmptyStore() {
            assertThat(own.increment("a", 1).value()).isEqualTo(1);
        }
    }

    @Nested
    @WithFlareDb(perClass = true)
    class PerClass {
        @RepeatedTest(2)
        void testsShareTheStore(@Autowired TypedKv<Long> shared, RepetitionInfo repetition) {
            assertThat(shared.increment("a", 1).value())
                    .isEqualTo(repetition.getCurrentRepetition());
        }
    }

    @Nested
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    @SpringJUnitConfig(classes = NoClient.class, inheritLocations = false)
    class WithoutAClient {
        @Autowired FlareDb added;

        @Test
        void addsABean(FlareDb db) {
            assertThat(db).isSameAs(added);
        }

        @AfterAll
        void closesTheStoreAfterTheTest() {
            assertThatThrownBy(added.typed("a", Codec.LONG)::count).hasMessageContaining("closed");
        }
    }
}
