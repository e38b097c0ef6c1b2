package io.flaredb.cli.config;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.dataformat.toml.TomlMapper;

/**
 * Reads a TOML configuration file, and converts its values to the syntax of the flags.
 *
 * @param command the server command, for error messages
 * @param keys the command's keys by name
 */
record ConfigFile(Path path, String command, Map<String, ConfigKey> keys) {
    static final int MAX_BYTES = 1 << 20;

    /** Has the content of a pipe in base64. Linux limits a variable to 128 KiB. */
    private static final String PIPED = "FLAREDB_PIPED_CONFIG";

    private static final int MAX_PIPED_BYTES = 64 << 10;
    private static final Pattern TABLE_HEADER = Pattern.compile("(?m)^\\h*\\[");

    /** Moves the content of a pipe into variables, which {@link #read} accepts in its place. */
    static Map<String, String> toVariables(Path pipe) {
        return Map.of(PIPED, Base64.getEncoder().encodeToString(readBytes(pipe, MAX_PIPED_BYTES)));
    }

    /**
     * Returns the file's settings. An empty array or table sets nothing.
     *
     * @throws CommandException if the file is unreadable or is not TOML, a key is unknown, or a
     *     value has the wrong shape
     */
    List<Setting> read(Map<String, String> variables) {
        List<Setting> settings = new ArrayList<>();
        String text = decode(content(variables));
        JsonNode root = parse(text);
        for (Map.Entry<String, JsonNode> entry : root.properties()) {
            ConfigKey key = keys.get(entry.getKey());
            JsonNode value = entry.getValue();
            if (key == null || (value.isObject() && !key.isMap())) {
                throw unknownKey(entry.getKey(), value);
            }
            if (TABLE_HEADER.matcher(text).find()) {
                rejectMisplacedKeys(root, key);
            }
            if (key.isList() && value.isContainer() && value.isEmpty()) {
                continue;
            }
            settings.add(new Setting(key, text(key, value), Setting.Layer.FILE, path.toString()));
        }
        return settings;
    }

    private byte[] content(Map<String, String> variables) {
        String piped = variables.get(PIPED);
        byte[] bytes =
                piped == null ? readBytes(path, MAX_BYTES) : Base64.getDecoder().decode(piped);
        if (piped != null && bytes.length > MAX_PIPED_BYTES) {
            throw invalid("the content of a pipe is larger than the maximum of 64 KiB");
        }
        if (bytes.length > MAX_BYTES) {
            throw invalid("the file is larger than the maximum of 1 MiB");
        }
        return bytes;
    }

    /** Reads at most one byte more than the limit. */
    private static byte[] readBytes(Path path, int limit) {
        try (InputStream in = Files.newInputStream(path)) {
            return in.readNBytes(limit + 1);
        } catch (IOException e) {
            throw new CommandException(
                    ExitCode.USAGE,
                    "cannot read the configuration file " + path + ": " + Diagnostics.reason(e));
        }
    }

    private String decode(byte[] bytes) {
        try {
            return StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes))
                    .toString()
                    .replaceFirst("^\\uFEFF", "");
        } catch (CharacterCodingException e) {
            throw invalid("the file is not valid UTF-8");
        }
    }

    private JsonNode parse(String text) {
        try {
            return new TomlMapper().readTree(text);
        } catch (JacksonException e) {
            String line =
                    e.getLocation() == null ? "" : " near line " + e.getLocation().getLineNr();
            throw invalid(
                    "invalid TOML%s: %s; write each setting once, as key = \"value\""
                            .formatted(line, e.getOriginalMessage()));
        }
    }

    /** A table extends to the next header, so it swallows the settings that follow it. */
    private void rejectMisplacedKeys(JsonNode root, ConfigKey table) {
        for (String name : root.path(table.name()).propertyNames()) {
            if (keys.containsKey(name) && !root.has(name)) {
                throw invalid(
                        "'%1$s' is inside the table [%2$s]; move it above the table, or write %2$s = { %1$s = ... } if it belongs there"
                                .formatted(name, table.name()));
            }
        }
    }

    private String text(ConfigKey key, JsonNode value) {
        if (!value.isContainer()) {
            return value.asString();
        }
        if (!key.isList()) {
            throw invalidValue(key, value + " is an array; give a single value");
        }
        List<String> elements = new ArrayList<>();
        if (value.isArray()) {
            value.forEach(element -> elements.add(element(key, "", element)));
        }
        for (Map.Entry<String, JsonNode> pair : value.properties()) {
            elements.add(element(key, pair.getKey() + '=', pair.getValue()));
        }
        return String.join(",", elements);
    }

    private String element(ConfigKey key, String prefix, JsonNode element) {
        if (element.isContainer() || (prefix + element.asString()).contains(",")) {
            throw invalidValue(key, prefix + element + " is not a single value without a comma");
        }
        return prefix + element.asString();
    }

    private CommandException unknownKey(String name, JsonNode value) {
        if (value.isObject() && !value.isEmpty()) {
            String inner = value.propertyNames().iterator().next();
            if (keys.containsKey(inner)) {
                return invalid(
                        "unknown table [%s]; put '%s' at the top level".formatted(name, inner));
            }
            return unknownKey(name + '.' + inner, value.path(inner));
        }
        String nearest =
                keys.keySet().stream()
                        .min(
                                Comparator.comparing((String key) -> !key.startsWith(name))
                                        .thenComparingDouble(key -> difference(name, key)))
                        .orElseThrow();
        return invalid(
                "unknown key '%s' for 'flaredb %s'; did you mean '%s'?"
                        .formatted(name, command, nearest));
    }

    /** Returns the Levenshtein distance as a fraction of the longer word's length. */
    private static double difference(String given, String key) {
        int[] row = new int[key.length() + 1];
        for (int j = 0; j < row.length; j++) {
            row[j] = j;
        }
        for (int i = 0; i < given.length(); i++) {
            int diagonal = row[0]++;
            for (int j = 1; j < row.length; j++) {
                boolean same = Character.toLowerCase(given.charAt(i)) == key.charAt(j - 1);
                int substituted = same ? diagonal : diagonal + 1;
                diagonal = row[j];
                row[j] = Math.min(substituted, Math.min(row[j], row[j - 1]) + 1);
            }
        }
        return (double) row[key.length()] / Math.max(given.length(), key.length());
    }

    CommandException invalidValue(ConfigKey key, String reason) {
        return invalid("invalid value for '" + key.name() + "': " + reason);
    }

    private CommandException invalid(String reason) {
        return new CommandException(ExitCode.USAGE, path + ": " + reason);
    }
}
