package io.flaredb.junit;

import io.flaredb.client.FlareDb;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionConfigurationException;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.ModifierSupport;

/** Implements {@link WithFlareDb}. JUnit closes each store with the context that owns it. */
final class FlareDbExtension
        implements TestInstancePreConstructCallback, BeforeAllCallback, ParameterResolver {
    static final Namespace NAMESPACE = Namespace.create(FlareDbExtension.class);

    private static final String SPRING_EXTENSION =
            "org.springframework.test.context.junit.jupiter.SpringExtension";

    @Override
    public ExtensionContextScope getTestInstantiationExtensionContextScope(ExtensionContext root) {
        return ExtensionContextScope.TEST_METHOD; // a constructor gets the store of its test
    }

    /** A shared test instance starts its application context before {@link #beforeAll}. */
    @Override
    public void preConstructTestInstance(
            TestInstanceFactoryContext factory, ExtensionContext context) {
        if (isSpringTest(context)) {
            requireReplacedBeans(context);
        }
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        if (isSpringTest(context)) {
            requireReplacedBeans(context);
            if (sharingClass(context).isEmpty()) {
                requireNewBeansForEachTest(context);
            }
        }
    }

    /** Spring injects a shared instance again, but not its constructor or an enclosing instance. */
    private static void requireNewBeansForEachTest(ExtensionContext context) {
        Class<?> test = context.getRequiredTestClass();
        int implicitParameters = test.isMemberClass() && ModifierSupport.isNotStatic(test) ? 1 : 0;
        boolean hasParameters =
                Arrays.stream(test.getDeclaredConstructors())
                        .anyMatch(each -> each.getParameterCount() > implicitParameters);
        if ((hasParameters && sharesInstance(context))
                || context.getParent()
                        .filter(outer -> sharesInstance(outer) && sharingClass(outer).isEmpty())
                        .filter(FlareDbExtension::isSpringTest)
                        .isPresent()) {
            throw new ExtensionConfigurationException(
                    "%s would keep the beans of a closed store; use @WithFlareDb(perClass = true) or @TestInstance(PER_METHOD)"
                            .formatted(test.getName()));
        }
        if (!SpringStores.isListenerOf(test)) {
            throw new ExtensionConfigurationException(
                    "the tests of %s would share a store; add mergeMode = MERGE_WITH_DEFAULTS to @TestExecutionListeners"
                            .formatted(test.getName()));
        }
    }

    private static boolean sharesInstance(ExtensionContext context) {
        return context.getTestInstanceLifecycle().equals(Optional.of(Lifecycle.PER_CLASS));
    }

    /** Fails a nested Spring test that would get a bean which is connected to a real cluster. */
    private static void requireReplacedBeans(ExtensionContext context) {
        Class<?> test = context.getRequiredTestClass();
        List<Class<?>> injected = new ArrayList<>(List.of(test));
        if (!SpringParameters.injectsEnclosingInstancesFromTheTest(context)) {
            for (var outer = context.getParent();
                    outer.filter(FlareDbExtension::isSpringTest).isPresent();
                    outer = outer.get().getParent()) {
                injected.add(outer.get().getRequiredTestClass());
            }
        }
        if (!injected.stream().allMatch(SpringStores::replacesBeansOf)) {
            throw new ExtensionConfigurationException(
                    "%s would get the application's real FlareDb bean; put @WithFlareDb on %s"
                            .formatted(test.getName(), test.getNestHost().getName()));
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == FlareDb.class
                && !(isSpringTest(context) && SpringParameters.isAutowired(parameter, context));
    }

    @Override
    public FlareDb resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Optional<ExtensionContext> sharing = sharingClass(context);
        if (sharing.isEmpty() && context.getTestMethod().isEmpty()) {
            throw new ParameterResolutionException(
                    parameter.getDeclaringExecutable()
                            + " runs outside a test, but each test has its own store;"
                            + " use @WithFlareDb(perClass = true) to share one");
        }
        if (isSpringTest(context)) {
            return SpringParameters.bean(context);
        }
        ExtensionContext owner = sharing.orElse(context);
        // A lookup also searches the parent contexts, so the key must identify the owner.
        return owner.getStore(NAMESPACE)
                .computeIfAbsent(
                        owner.getUniqueId(), _ -> TemporaryStore.open(), TemporaryStore.class)
                .db();
    }

    /** Compares names, because Spring may not be on the class path. */
    private static boolean isSpringTest(ExtensionContext context) {
        return context.getTestClass().stream()
                        .flatMap(FlareDbExtension::extensionsOf)
                        .anyMatch(extension -> extension.getName().equals(SPRING_EXTENSION))
                || context.getParent().filter(FlareDbExtension::isSpringTest).isPresent();
    }

    private static Stream<Class<?>> extensionsOf(Class<?> test) {
        return Stream.concat(
                AnnotationSupport.findRepeatableAnnotations(test, ExtendWith.class).stream()
                        .flatMap(annotation -> Arrays.stream(annotation.value())),
                AnnotationSupport.findAnnotatedFields(test, RegisterExtension.class).stream()
                        .map(Field::getType));
    }

    /** Returns the innermost annotated class if its tests share a store. */
    private static Optional<ExtensionContext> sharingClass(ExtensionContext context) {
        Optional<WithFlareDb> annotation =
                AnnotationSupport.findAnnotation(context.getElement(), WithFlareDb.class);
        if (annotation.isEmpty()) {
            return context.getParent().flatMap(FlareDbExtension::sharingClass);
        }
        return annotation.get().perClass() ? Optional.of(context) : Optional.empty();
    }
}
