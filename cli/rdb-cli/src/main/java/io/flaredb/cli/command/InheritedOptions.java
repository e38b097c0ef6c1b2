package io.flaredb.cli.command;

import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;

/**
 * Resolves options that may appear before or after a subcommand's name. The occurrence closest to
 * the subcommand wins.
 *
 * <p>picocli's {@code ScopeType.INHERIT} does not fit, because a subcommand cannot opt out: {@code
 * dev}, {@code pd} and {@code server} would list and silently accept the client options.
 */
final class InheritedOptions {
    private InheritedOptions() {}

    /**
     * Returns the option's value from the command or its closest ancestor that has one, or null.
     *
     * @param mixin the class that declares the option
     * @param option returns the option's value, or null if it is not set
     */
    static <M, T> @Nullable T find(
            CommandSpec command, Class<M> mixin, Function<M, @Nullable T> option) {
        for (CommandSpec level = command; level != null; level = level.parent()) {
            T value = findIn(level, mixin, option);
            if (value != null) {
                return value;
            }
        }
        return null;
    }

    /** Searches the mixins of a command, and their mixins. */
    private static <M, T> @Nullable T findIn(
            CommandSpec spec, Class<M> mixin, Function<M, @Nullable T> option) {
        for (CommandSpec mixedIn : spec.mixins().values()) {
            T value =
                    mixin.isInstance(mixedIn.userObject())
                            ? option.apply(mixin.cast(mixedIn.userObject()))
                            : findIn(mixedIn, mixin, option);
            if (value != null) {
                return value;
            }
        }
        return null;
    }
}
