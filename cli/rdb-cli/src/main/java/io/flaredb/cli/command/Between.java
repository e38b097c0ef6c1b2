package io.flaredb.cli.command;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Limits a {@code Duration}, or a size in a {@code long}, to a range. The bounds are inclusive, and
 * have the syntax of the command line. A duration may be given in days if {@link #max} is. An
 * option's label is DURATION or SIZE by default.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.FIELD)
public @interface Between {
    String min();

    String max();

    /** Whether {@code 0} without a unit is valid too. */
    boolean orZero() default false;
}
