package io.flaredb.cli.export;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.gson.Strictness;
import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.output.Encoding;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.CharacterCodingException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * One line of an export, and its JSON encoding.
 *
 * @param cas whether the key is in the CAS key space instead of the raw one
 * @param ttl the remaining time to live of a CAS key
 */
record ExportEntry(boolean cas, Bytes key, Bytes value, Optional<Duration> ttl) {
    private static final String BASE64 = "_base64";
    private static final List<String> FIELDS =
            List.of("space", "key", "key_base64", "value", "value_base64", "ttl_ms");

    /**
     * Format 1 does not state its number. A later one must start with a line of only this field.
     */
    private static final String FORMAT = "format";

    private static final int MAX_QUOTED_CHARS = 40;

    String toJson() {
        JsonObject json = new JsonObject();
        json.addProperty("space", cas ? "cas" : "raw");
        addBytes(json, "key", key);
        addBytes(json, "value", value);
        // A key stays visible for a moment after its deadline, but 0 is not a valid TTL.
        ttl.ifPresent(left ->
                json.addProperty(
                        "ttl_ms",
                        Math.clamp(
                                left.toMillis(),
                                ExpiryLimits.MIN_KEY_TTL_MS,
                                ExpiryLimits.MAX_TTL_MS)));
        return json.toString();
    }

    private static void addBytes(JsonObject json, String field, Bytes bytes) {
        String text = new String(bytes.unsafeArray(), UTF_8);
        if (Encoding.hasReplacementCharacter(text)
                || text.chars().anyMatch(ExportEntry::isBinary)) {
            json.addProperty(field + BASE64, Encoding.BASE64.encode(bytes));
        } else {
            json.addProperty(field, text);
        }
    }

    private static boolean isBinary(int c) {
        return Character.isISOControl(c) && c != '\n' && c != '\r' && c != '\t';
    }

    /**
     * Parses and validates a line.
     *
     * @throws IllegalArgumentException if the line is invalid
     */
    static ExportEntry parse(byte[] line) {
        Map<String, String> fields = readFields(line);
        String space = fields.get("space");
        boolean cas = "cas".equals(space);
        if (!cas && !"raw".equals(space)) {
            throw new IllegalArgumentException(
                    "space is "
                            + (space == null ? "missing" : quoted(space))
                            + "; it must be raw or cas");
        }
        Bytes key = bytes(fields, "key");
        Bytes value = bytes(fields, "value");
        reject(SizeLimits.keyProblem(key.size()));
        reject(SizeLimits.valueProblem(value.size()));
        Optional<Duration> ttl =
                Optional.ofNullable(fields.get("ttl_ms")).map(ExportEntry::parseTtl);
        if (ttl.isPresent() && !cas) {
            throw new IllegalArgumentException(
                    "a raw key cannot have ttl_ms; only CAS keys expire");
        }
        return new ExportEntry(cas, key, value, ttl);
    }

    /** Builds no tree, whose size could be many times that of the line. */
    private static Map<String, String> readFields(byte[] line) {
        Map<String, String> fields = new HashMap<>();
        try (JsonReader json =
                new JsonReader(
                        new InputStreamReader(
                                new ByteArrayInputStream(line), UTF_8.newDecoder()))) {
            json.setStrictness(Strictness.STRICT);
            json.beginObject();
            while (json.hasNext()) {
                String name = json.nextName();
                if (name.equals(FORMAT)) {
                    throw new IllegalArgumentException(
                            "the export states a format, so it is from a newer release of FlareDB; use that release or a later one");
                }
                if (!FIELDS.contains(name)) {
                    throw new IllegalArgumentException(
                            "unknown field "
                                    + quoted(name)
                                    + "; the fields are "
                                    + String.join(", ", FIELDS)
                                    + "; if a newer release of FlareDB wrote the line, use that release");
                }
                JsonToken type = name.equals("ttl_ms") ? JsonToken.NUMBER : JsonToken.STRING;
                if (json.peek() != type) {
                    throw new IllegalArgumentException(
                            name + " must be a JSON " + type.name().toLowerCase(Locale.ROOT));
                }
                if (fields.put(name, json.nextString()) != null) {
                    throw new IllegalArgumentException(name + " occurs twice");
                }
            }
            json.endObject();
            var _ = json.peek(); // fails if anything follows the object
            return fields;
        } catch (CharacterCodingException e) {
            throw new IllegalArgumentException(
                    "invalid UTF-8; use key_base64 or value_base64 for binary data", e);
        } catch (IOException | IllegalStateException e) {
            throw new IllegalArgumentException(
                    "invalid JSON; each line must be one complete object", e);
        }
    }

    private static Bytes bytes(Map<String, String> fields, String field) {
        String text = fields.get(field);
        String base64 = fields.get(field + BASE64);
        if (text != null && base64 == null) {
            return Bytes.utf8(text);
        }
        if (text != null || base64 == null) {
            throw new IllegalArgumentException(
                    "exactly one of " + field + " and " + field + BASE64 + " is required");
        }
        try {
            return Encoding.BASE64.decode(base64);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(field + BASE64 + " " + e.getMessage(), e);
        }
    }

    private static Duration parseTtl(String number) {
        if (!number.matches("-?\\d{1,18}")) {
            throw new IllegalArgumentException(
                    "ttl_ms is "
                            + quoted(number)
                            + "; it must be an integer between 1 and "
                            + ExpiryLimits.MAX_TTL_MS);
        }
        long millis = Long.parseLong(number);
        reject(ExpiryLimits.keyTtlProblem(millis));
        return Duration.ofMillis(millis);
    }

    private static void reject(@Nullable String problem) {
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }

    private static String quoted(String text) {
        return new JsonPrimitive(
                        text.length() > MAX_QUOTED_CHARS
                                ? text.substring(0, MAX_QUOTED_CHARS) + "..."
                                : text)
                .toString();
    }
}
