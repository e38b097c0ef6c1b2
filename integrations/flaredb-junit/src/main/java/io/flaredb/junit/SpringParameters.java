package io.flaredb.junit;

import io.flaredb.client.FlareDb;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.TestInstantiationAwareExtension.ExtensionContextScope;
import org.springframework.test.context.junit.jupiter.SpringExtension;

/** Resolves the parameters of a Spring test. Only such a test loads this class. */
final class SpringParameters {
    private SpringParameters() {}

    /** JUnit fails if two extensions offer to resolve one parameter. */
    static boolean isAutowired(ParameterContext parameter, ExtensionContext context) {
        return new SpringExtension().supportsParameter(parameter, context);
    }

    /** By default, the enclosing instances of a nested test get the beans of that test. */
    static boolean injectsEnclosingInstancesFromTheTest(ExtensionContext context) {
        return new SpringExtension().getTestInstantiationExtensionContextScope(context.getRoot())
                == ExtensionContextScope.TEST_METHOD;
    }

    static FlareDb bean(ExtensionContext context) {
        return SpringExtension.getApplicationContext(context).getBean(FlareDb.class);
    }
}
