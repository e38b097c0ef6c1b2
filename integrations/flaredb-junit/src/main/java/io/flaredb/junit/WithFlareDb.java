package io.flaredb.junit;

import io.flaredb.client.FlareDb;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Injects an embedded store into the {@link FlareDb} parameters of a test class.
 *
 * <p>Each test gets an empty store, which it shares with its constructor and its {@code BeforeEach}
 * and {@code AfterEach} methods. The store is opened on first injection. It is closed and deleted
 * after the test, even if the test fails. Tests may run in parallel.
 *
 * <p>In a Spring test, the store also replaces the {@link FlareDb} bean, whatever the properties or
 * the application's own configuration say. The application context is closed with the store, so the
 * tests of one class must not run in parallel.
 *
 * <p>The annotation also applies to subclasses and nested classes, unless they have their own.
 */
@Documented
@Inherited
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@ExtendWith(FlareDbExtension.class)
public @interface WithFlareDb {
    /**
     * Whether all tests of the class and its nested classes share one store. Only a shared store
     * can be injected into {@code BeforeAll} and {@code AfterAll} methods.
     */
    boolean perClass() default false;
}
