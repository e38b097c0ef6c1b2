package io.flaredb.junit;

import io.flaredb.client.FlareDb;
import java.lang.reflect.Method;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.ModifierSupport;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.Ordered;
import org.springframework.test.annotation.DirtiesContext.HierarchyMode;
import org.springframework.test.context.BootstrapUtils;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestExecutionListener;
import org.springframework.test.context.support.DependencyInjectionTestExecutionListener;

/**
 * Implements {@link WithFlareDb} in Spring's test framework, which finds this class in {@code
 * spring.factories}.
 *
 * <p>Beans keep objects that belong to one store, such as locks and watches. The application
 * context therefore owns the store, and a test that needs a new store gets a new context.
 */
final class SpringStores implements ContextCustomizerFactory, TestExecutionListener, Ordered {
    /** The order of Spring's own listener for {@code DirtiesContext}. */
    private static final int ORDER = 3_000;

    @Override
    public @Nullable ContextCustomizer createContextCustomizer(
            Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        return findOwner(testClass);
    }

    @Override
    public void afterTestMethod(TestContext test) {
        Owner owner = findOwner(test.getTestClass());
        if (owner != null && !owner.perClass()) {
            closeContext(test);
        }
    }

    @Override
    public void afterTestClass(TestContext test) {
        Owner owner = findOwner(test.getTestClass());
        if (owner != null && owner.type() == test.getTestClass()) {
            closeContext(test);
        }
    }

    @Override
    public int getOrder() {
        return ORDER;
    }

    private static void closeContext(TestContext test) {
        test.markApplicationContextDirty(HierarchyMode.EXHAUSTIVE);
        test.setAttribute(
                DependencyInjectionTestExecutionListener.REINJECT_DEPENDENCIES_ATTRIBUTE, true);
    }

    static boolean isListenerOf(Class<?> testClass) {
        return BootstrapUtils.resolveTestContextBootstrapper(testClass)
                .getTestExecutionListeners()
                .stream()
                .anyMatch(SpringStores.class::isInstance);
    }

    static boolean replacesBeansOf(Class<?> testClass) {
        return findOwner(testClass) != null;
    }

    private static @Nullable Owner findOwner(Class<?> type) {
        WithFlareDb annotation =
                AnnotationSupport.findAnnotation(type, WithFlareDb.class).orElse(null);
        if (annotation != null) {
            return new Owner(type, annotation.perClass());
        }
        Class<?> outer = type.getEnclosingClass();
        return outer == null || ModifierSupport.isStatic(type) ? null : findOwner(outer);
    }

    /** The annotated class. It is part of the cache key, so no other class gets its contexts. */
    private record Owner(Class<?> type, boolean perClass) implements ContextCustomizer {
        @Override
        public void customizeContext(
                ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            context.addBeanFactoryPostProcessor(SpringStores::replaceBeans);
        }
    }

    /** Runs after all beans are defined, so it also replaces the application's own clients. */
    private static void replaceBeans(ConfigurableListableBeanFactory factory) {
        var beans = (DefaultListableBeanFactory) factory;
        if (BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, FlareDb.class, true, false)
                        .length
                == 0) {
            var added = new RootBeanDefinition(FlareDb.class);
            added.setFallback(true); // a child context may define a client
            beans.registerBeanDefinition("flareDb", added);
        }
        for (String name : beans.getBeanNamesForType(FlareDb.class, true, false)) {
            if (!beans.containsBeanDefinition(ScopedProxyUtils.getTargetBeanName(name))) {
                replaceBean(beans, name);
            }
        }
    }

    private static void replaceBean(DefaultListableBeanFactory beans, String name) {
        var replacement =
                new RootBeanDefinition(
                        FlareDb.class,
                        () -> {
                            TemporaryStore store = TemporaryStore.open();
                            beans.registerDisposableBean(
                                    store.directory().toString(), store::close);
                            return store.db();
                        });
        if (beans.containsBeanDefinition(name)) { // a registered singleton has none
            var original = (RootBeanDefinition) beans.getMergedBeanDefinition(name);
            Method factoryMethod = original.getResolvedFactoryMethod();
            replacement.setQualifiedElement(
                    factoryMethod != null
                            ? factoryMethod
                            : beans.getType(BeanFactory.FACTORY_BEAN_PREFIX + name, false));
            replacement.copyQualifiersFrom(original);
            replacement.setPrimary(original.isPrimary());
            replacement.setFallback(original.isFallback());
            replacement.setAutowireCandidate(original.isAutowireCandidate());
            replacement.setDefaultCandidate(original.isDefaultCandidate());
            replacement.setLazyInit(original.isLazyInit());
            beans.removeBeanDefinition(name);
        }
        beans.registerBeanDefinition(name, replacement);
    }
}
