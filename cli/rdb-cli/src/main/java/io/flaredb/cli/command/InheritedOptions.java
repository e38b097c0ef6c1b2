package io.flaredb.cli.command;

import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Resolves options that may appear before or after a subcommand's name. The occurrence closest to
 * the subcommand wins.
 *
 * <p>picocli's {@code ScopeType.INHERIT} does not fit, because a subcommand cannot opt out: {@code
 * dev}, {@code pd} and {@code server} would list and silently accept the client options.
 */
final class InheritedOptions {
    private InheritedOptions() {}

    /** Returns an option's value from the command or its closest ancestor that has one, or null. */
    static <T> @Nullable T find(CommandSpec command, String name, Class<T> type) {
        for (CommandSpec level = command; level != null; level = level.parent()) {
            OptionSpec option = level.findOption(name);
            if (option != null && option.getValue() != null) {
                return type.cast(option.getValue());
            }
        }
        return null;
    }
}
