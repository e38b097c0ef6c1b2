package io.flaredb.cli.config;

import io.flaredb.cli.config.Setting.Layer;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParseResult;

/**
 * The effective settings of a server command: flags override environment variables, which override
 * the configuration file.
 */
public final class Configuration {
    /** The option that names the file. */
    public static final String OPTION = "--config";

    /** The variable that names the file if the option is not given. */
    public static final String VARIABLE = "FLAREDB_CONFIG";

    private static final String BOTH_ADDRESSES = "addr";
    private static final List<String> ADDRESSES = List.of("listen-addr", "advertise-addr");

    private final CommandSpec command;

    /** The keys by name. */
    private final Map<String, ConfigKey> keys = new LinkedHashMap<>();

    private final Map<String, Setting> given = new HashMap<>();

    private Configuration(CommandSpec command) {
        this.command = command;
        ConfigKey.of(command).forEach(key -> keys.put(key.name(), key));
    }

    /**
     * Assigns the settings of the file and the environment to the options of a parsed command.
     * Variables that are empty or match no key are ignored, because Kubernetes defines variables
     * such as {@code FLAREDB_PORT} for a service named flaredb.
     *
     * @throws CommandException if the file or a variable is invalid
     */
    public static Configuration load(CommandSpec command, Map<String, String> variables) {
        Configuration configuration = new Configuration(command);
        Path file = file(command, variables);
        if (file != null) {
            configuration.addFile(file, variables);
        }
        configuration.addVariables(variables);
        configuration.addFlags(command);
        configuration.resolveAddresses();
        configuration.assign();
        return configuration;
    }

    /**
     * Reads the file if it is a pipe, which only one process can do. Returns the variables from
     * which {@link #load} then takes its content, in this process and in the server.
     *
     * @throws CommandException if the file cannot be read
     */
    public static Map<String, String> drainPipe(
            CommandSpec command, Map<String, String> variables) {
        Path file = file(command, variables);
        return file == null || Files.isRegularFile(file) ? Map.of() : ConfigFile.toVariables(file);
    }

    private static @Nullable Path file(CommandSpec command, Map<String, String> variables) {
        Path file = command.findOption(OPTION).getValue();
        String variable = variables.getOrDefault(VARIABLE, "");
        return file == null && !variable.isEmpty() ? Path.of(variable) : file;
    }

    /** Also validates the values that are overridden, so that the file is valid on its own. */
    private void addFile(Path path, Map<String, String> variables) {
        ConfigFile file = new ConfigFile(path, command.name(), keys);
        for (Setting setting : file.read(variables)) {
            ConfigKey key = setting.key();
            Object original = key.option().getValue();
            try {
                key.assign(setting.value());
            } catch (IllegalArgumentException e) {
                throw file.invalidValue(key, String.valueOf(e.getMessage()));
            }
            key.option().setValue(original);
            given.put(key.name(), setting);
        }
    }

    private void addVariables(Map<String, String> variables) {
        for (ConfigKey key : keys.values()) {
            String variable = key.variable();
            String value = variables.getOrDefault(variable, "");
            if (!value.isEmpty()) {
                given.put(key.name(), new Setting(key, value, Layer.ENVIRONMENT, variable));
            }
        }
    }

    /**
     * Includes flags that precede the command's name, as in {@code flaredb --endpoints ADDR
     * server}.
     */
    private void addFlags(CommandSpec level) {
        if (level.parent() != null) {
            addFlags(level.parent());
        }
        ParseResult parsed = level.commandLine().getParseResult();
        for (OptionSpec option : parsed.matchedOptions()) {
            ConfigKey key = keys.get(option.longestName().substring("--".length()));
            if (key != null) {
                String value =
                        key.isBoolean()
                                ? String.valueOf(option.<Boolean>getValue())
                                : String.join(",", option.originalStringValues());
                given.put(key.name(), new Setting(key, value, Layer.FLAG, option.longestName()));
            }
        }
    }

    /**
     * Treats {@code addr} as both of the other addresses if they come from different layers. The
     * command rejects a combination within one layer.
     */
    private void resolveAddresses() {
        Setting both = given.get(BOTH_ADDRESSES);
        if (both == null) {
            return;
        }
        given.values()
                .removeIf(one ->
                        ADDRESSES.contains(one.key().name())
                                && one.layer().compareTo(both.layer()) < 0);
        List<Setting> others = ADDRESSES.stream().map(given::get).filter(Objects::nonNull).toList();
        if (others.isEmpty() || others.stream().anyMatch(one -> one.layer() == both.layer())) {
            return;
        }
        given.remove(BOTH_ADDRESSES);
        for (String name : ADDRESSES) {
            ConfigKey key = Objects.requireNonNull(keys.get(name));
            given.putIfAbsent(name, new Setting(key, both.value(), both.layer(), both.source()));
        }
    }

    private void assign() {
        for (Setting setting : inheritedSettings()) {
            try {
                setting.key().assign(setting.value());
            } catch (IllegalArgumentException e) {
                throw new CommandException(
                        ExitCode.USAGE,
                        "invalid value for " + setting.source() + ": " + e.getMessage());
            }
        }
    }

    /** Returns the effective settings that come from the file or the environment. */
    private List<Setting> inheritedSettings() {
        return settings().stream()
                .filter(each -> each.layer() == Layer.FILE || each.layer() == Layer.ENVIRONMENT)
                .toList();
    }

    /** Returns the keys of the command. */
    public List<ConfigKey> keys() {
        return ConfigKey.of(command);
    }

    /** Returns the effective setting, or null if the key is not set and has no constant default. */
    public @Nullable Setting setting(ConfigKey key) {
        Setting setting = given.get(key.name());
        if (setting != null) {
            return setting;
        }
        String value = key.defaultValue();
        return value == null ? null : new Setting(key, value, Layer.DEFAULT, "default");
    }

    /** Returns the effective settings, including constant defaults. */
    public List<Setting> settings() {
        return keys().stream().map(this::setting).filter(Objects::nonNull).toList();
    }

    /** Returns the effective settings on one line, grouped by their sources. */
    public String summary() {
        Map<String, StringJoiner> bySource = new LinkedHashMap<>();
        List<Setting> settings = new ArrayList<>(settings());
        settings.sort(Comparator.comparing(Setting::layer).reversed());
        for (Setting setting : settings) {
            String source =
                    switch (setting.layer()) {
                        case FLAG -> "flags";
                        case ENVIRONMENT -> "environment";
                        case FILE -> "file " + setting.source();
                        case DEFAULT -> "defaults";
                    };
            bySource.computeIfAbsent(source, _ -> new StringJoiner(" ", source + ": ", ""))
                    .add(setting.key().name() + '=' + setting.value());
        }
        return bySource.values().stream()
                .map(StringJoiner::toString)
                .collect(Collectors.joining("; "));
    }

    /**
     * Checks that every {@link RequiredSetting} is set.
     *
     * @throws UsageException if one is not
     */
    public void checkRequired() {
        for (ConfigKey key : keys()) {
            if (key.isRequired() && !given.containsKey(key.name())) {
                throw new UsageException(
                        "missing required option: '%s=%s'; give the flag, set %s, or add %s to the configuration file"
                                .formatted(
                                        key.flag(),
                                        key.option().paramLabel(),
                                        key.variable(),
                                        key.name()));
            }
        }
    }

    /** Extends an error message that names flags with the files and variables that set them. */
    public String explain(String message) {
        StringBuilder explained = new StringBuilder(message);
        for (Setting setting : inheritedSettings()) {
            ConfigKey key = setting.key();
            if (Pattern.compile(key.flag() + "(?![\\w-])").matcher(message).find()) {
                explained.append("; " + key.name() + " is set in " + setting.source());
            }
        }
        return explained.toString();
    }
}
