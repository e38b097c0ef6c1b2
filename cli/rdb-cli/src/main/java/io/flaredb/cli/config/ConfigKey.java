package io.flaredb.cli.config;

import io.flaredb.cli.command.Converters;
import java.lang.reflect.AnnotatedElement;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;

/** An option of a server command, which is also a key of the file and an environment variable. */
public record ConfigKey(OptionSpec option) {
    /** Returns the keys of a command, in the order of their declaration. */
    public static List<ConfigKey> of(CommandSpec command) {
        return command.options().stream()
                .filter(option -> !option.hidden() && !option.usageHelp())
                .filter(option -> !option.longestName().equals(Configuration.OPTION))
                .map(ConfigKey::new)
                .toList();
    }

    /** Returns the key in the file, for example {@code data-dir}. */
    public String name() {
        return flag().substring("--".length());
    }

    /** Returns the flag, for example {@code --data-dir}. */
    public String flag() {
        return option.longestName();
    }

    /** Returns the environment variable, for example {@code FLAREDB_DATA_DIR}. */
    public String variable() {
        return "FLAREDB_" + name().toUpperCase(Locale.ROOT).replace('-', '_');
    }

    public boolean isRequired() {
        return option.userObject() instanceof AnnotatedElement field
                && field.isAnnotationPresent(RequiredSetting.class);
    }

    /** Returns whether the value is a comma-separated list, which the file may give as an array. */
    public boolean isList() {
        return option.isMultiValue() || option.paramLabel().contains(",");
    }

    /** Returns whether the value is a list of pairs, which the file may give as a table. */
    public boolean isMap() {
        return option.paramLabel().startsWith("KEY=VALUE");
    }

    public boolean isBoolean() {
        return option.typeInfo().isBoolean();
    }

    /** Returns the default value, or null if there is none or the server computes it. */
    @Nullable String defaultValue() {
        return option.defaultValue() == null && isBoolean() ? "false" : option.defaultValue();
    }

    /**
     * Converts the text as if it were the flag's value, and stores the result in the command.
     *
     * @throws IllegalArgumentException if the text is not a valid value
     */
    void assign(String text) {
        if (isBoolean() && !text.matches("true|false")) {
            throw new IllegalArgumentException("'" + text + "' is not true or false");
        }
        // The copy is bound to the same field as the original.
        CommandSpec parser = CommandSpec.create().addOption(option.toBuilder().build());
        try {
            Converters.install(new CommandLine(parser)).parseArgs(flag() + '=' + text);
        } catch (ParameterException e) {
            throw new IllegalArgumentException(
                    String.valueOf(e.getMessage()).replaceFirst("^Invalid value for .*?: ", ""), e);
        }
    }
}
