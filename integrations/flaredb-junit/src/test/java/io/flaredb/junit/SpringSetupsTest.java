package io.flaredb.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.testkit.engine.EventConditions.finishedWithFailure;
import static org.junit.platform.testkit.engine.TestExecutionResultConditions.message;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.junit.platform.testkit.engine.EngineExecutionResults;
import org.junit.platform.testkit.engine.EngineTestKit;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.context.ContextHierarchy;
import org.springframework.test.context.TestExecutionListeners;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;
import org.springframework.test.context.support.DependencyInjectionTestExecutionListener;

/** Runs test classes that define their client or configure Spring in less common ways. */
class SpringSetupsTest {
    @ParameterizedTest
    @ValueSource(
            classes = {
                FromFactoryBean.class,
                BehindScopedProxy.class,
                Prototype.class,
                RegisteredSingleton.class,
                InChildContext.class,
                InParentContext.class,
                RegisteredExtension.class
            })
    void replacesTheClient(Class<?> test) {
        EngineExecutionResults results = run(test);

        assertThat(results.allEvents().failed().list()).isEmpty();
        results.testEvents().assertStatistics(tests -> tests.succeeded(1));
    }

    /** Spring configures a nested class by the class that declares it, and not by the subclass. */
    @Test
    void rejectsANestedTestWhoseBeanItCannotReplace() {
        assertRejected(InheritsNestedClasses.class, 2, "real FlareDb bean");
    }

    @ParameterizedTest
    @ValueSource(classes = {SharedWithConstructor.class, SharedWithNestedClass.class})
    void rejectsASharedInstanceThatWouldKeepAClosedStore(Class<?> test) {
        assertRejected(test, 1, "perClass = true");
    }

    @Test
    void rejectsListenersThatWouldLetTestsShareAStore() {
        assertRejected(WithoutDefaultListeners.class, 1, "MERGE_WITH_DEFAULTS");
    }

    private static void assertRejected(Class<?> test, int classes, String reason) {
        EngineExecutionResults results = run(test);

        results.testEvents().assertStatistics(tests -> tests.started(0));
        results.containerEvents()
                .assertThatEvents()
                .haveExactly(classes, finishedWithFailure(message(text -> text.contains(reason))));
    }

    private static EngineExecutionResults run(Class<?> test) {
        return EngineTestKit.engine("junit-jupiter").selectors(selectClass(test)).execute();
    }

    private static FlareDb connect() {
        throw new AssertionError("connected to the real cluster");
    }

    @Configuration
    static class Client {
        @Bean
        FlareDb client() {
            return connect();
        }
    }

    @WithFlareDb
    abstract static class UsesTheStore {
        @Autowired FlareDb bean;

        @Test
        void sharesAnEmptyStoreWithTheBean(FlareDb parameter) {
            bean.cas().increment(Bytes.utf8("a"), 1);

            assertThat(parameter.cas().increment(Bytes.utf8("a"), 1).value()).isEqualTo(2);
        }
    }

    static class ClientFactory implements FactoryBean<FlareDb> {
        @Override
        public FlareDb getObject() {
            return connect();
        }

        @Override
        public Class<?> getObjectType() {
            return FlareDb.class;
        }
    }

    @SpringJUnitConfig
    static class FromFactoryBean extends UsesTheStore {
        @Autowired
        @Qualifier("cold")
        FlareDb qualified;

        @Configuration
        static class Beans {
            @Bean
            @Qualifier("cold")
            ClientFactory client() {
                return new ClientFactory();
            }
        }
    }

    @SpringJUnitConfig
    static class BehindScopedProxy extends UsesTheStore {
        @Configuration
        static class Beans {
            @Bean
            @Scope(proxyMode = ScopedProxyMode.TARGET_CLASS)
            FlareDb client() {
                return connect();
            }
        }
    }

    @SpringJUnitConfig
    static class Prototype extends UsesTheStore {
        @Configuration
        static class Beans {
            @Bean
            @Scope("prototype")
            FlareDb client() {
                return connect();
            }
        }
    }

    static class Registrar
            implements ApplicationContextInitializer<ConfigurableApplicationContext> {
        @Override
        public void initialize(ConfigurableApplicationContext context) {
            FlareDb unusable = FlareDb.connect("127.0.0.1:1");
            unusable.close();
            context.getBeanFactory().registerSingleton("client", unusable);
        }
    }

    @SpringJUnitConfig(initializers = Registrar.class)
    static class RegisteredSingleton extends UsesTheStore {}

    @ExtendWith(SpringExtension.class)
    @ContextHierarchy({
        @ContextConfiguration(classes = SpringStoresTest.NoClient.class),
        @ContextConfiguration(classes = Client.class)
    })
    static class InChildContext extends UsesTheStore {}

    @ExtendWith(SpringExtension.class)
    @ContextHierarchy({
        @ContextConfiguration(classes = Client.class),
        @ContextConfiguration(classes = SpringStoresTest.NoClient.class)
    })
    static class InParentContext extends UsesTheStore {}

    @ContextConfiguration(classes = Client.class)
    static class RegisteredExtension extends UsesTheStore {
        @RegisterExtension static final SpringExtension SPRING = new SpringExtension();
    }

    @SpringJUnitConfig(Client.class)
    abstract static class DeclaresNestedClasses {
        @Nested
        class InstancePerTest {
            @Test
            void test() {}
        }

        @Nested
        @TestInstance(TestInstance.Lifecycle.PER_CLASS)
        class SharedInstance {
            @Test
            void test() {}
        }
    }

    @WithFlareDb
    static class InheritsNestedClasses extends DeclaresNestedClasses {}

    @SpringJUnitConfig(Client.class)
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    static class SharedWithConstructor extends UsesTheStore {
        @Autowired
        SharedWithConstructor(FlareDb db) {
            bean = db;
        }
    }

    @WithFlareDb
    @SpringJUnitConfig(Client.class)
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    static class SharedWithNestedClass {
        @Autowired FlareDb bean;

        @Nested
        class Inner {
            @Test
            void test() {}
        }
    }

    @SpringJUnitConfig(Client.class)
    @TestExecutionListeners(DependencyInjectionTestExecutionListener.class)
    static class WithoutDefaultListeners extends UsesTheStore {}
}
