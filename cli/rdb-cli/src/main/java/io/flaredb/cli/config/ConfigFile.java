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
import java.util.Comparator;
import java.util.List;
import java.util.Map;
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

    /**
     * Returns the file's settings. An empty array or table sets nothing.
     *
     * @throws CommandException if the file is unreadable or is not TOML, a key is unknown, or a
     *     value has the wrong shape
     */
    List<Setting> read() {
        List<Setting> settings = new ArrayList<>();
        for (Map.Entry<String, JsonNode> entry : parse().properties()) {
            ConfigKey key = keys.get(entry.getKey());
            JsonNode value = entry.getValue();
            if (key == null || (value.isObject() && !key.isMap())) {
                throw unknownKey(entry.getKey(), value);
            }
            if (key.isList() && value.isContainer() && value.isEmpty()) {
                continue;
            }
            settings.add(new Setting(key, text(key, value), Setting.Layer.FILE, path.toString()));
        }
        return settings;
    }

    private JsonNode parse() {
        try (InputStream in = Files.newInputStream(path)) {
            byte[] bytes = in.readNBytes(MAX_BYTES + 1);
            if (bytes.length > MAX_BYTES) {
                throw invalid("the file is larger than the maximum of 1 MiB");
            }
            String text =
                    StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            return new TomlMapper().readTree(text.replaceFirst("^\\uFEFF", ""));
        } catch (JacksonException e) {
            String line =
                    e.getLocation() == null ? "" : " near line " + e.getLocation().getLineNr();
            throw invalid(
                    "invalid TOML%s: %s; write each setting once, as key = \"value\""
                            .formatted(line, e.getOriginalMessage()));
        } catch (CharacterCodingException e) {
            throw invalid("the file is not valid UTF-8");
        } catch (IOException e) {
            throw new CommandException(
                    ExitCode.USAGE,
                    "cannot read the configuration file " + path + ": " + Diagnostics.reason(e));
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
            if (keys.containsKey(pair.getKey())) { // in TOML, a table extends to the next header
                throw invalid(
                        "'%s' is inside the table [%s]; move it above the table"
                                .formatted(pair.getKey(), key.name()));
            }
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
