package io.flaredb.cli.config;

import com.google.gson.JsonPrimitive;
import java.util.Arrays;
import java.util.stream.Collectors;

/**
 * The value of a configuration key, and the place that sets it.
 *
 * @param value the value in the syntax of the flag
 * @param source the file's path, the variable's name, the flag, or "default"
 */
public record Setting(ConfigKey key, String value, Layer layer, String source) {
    /** The kinds of sources. Each overrides the earlier ones. */
    public enum Layer {
        DEFAULT,
        FILE,
        ENVIRONMENT,
        FLAG
    }

    /** Returns the setting as a line of a configuration file. */
    public String toToml() {
        return key.name() + " = " + tomlValue();
    }

    private String tomlValue() {
        if (key.isList()) {
            return Arrays.stream(value.split(",", -1))
                    .map(Setting::quote)
                    .collect(Collectors.joining(", ", "[", "]"));
        }
        boolean number = key.option().paramLabel().equals("N") && value.matches("[1-9][0-9]*");
        return key.isBoolean() || number ? value : quote(value);
    }

    /** TOML accepts the escape sequences that Gson writes. */
    private static String quote(String text) {
        return new JsonPrimitive(text).toString();
    }
}
