package io.flaredb.cli.export;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.base.Utf8;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.output.Encoding;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * One line of an export, and its JSON encoding.
 *
 * @param cas whether the key is in the CAS key space instead of the raw one
 * @param ttl the remaining time to live of a CAS key
 */
record ExportEntry(boolean cas, Bytes key, Bytes value, Optional<Duration> ttl) {
    static final String TTL = "ttl_ms";

    private static final String BASE64 = "_base64";
    private static final List<String> FIELDS =
            List.of("space", "key", "key_base64", "value", "value_base64", TTL);

    /**
     * Format 1 does not state its number. A later one must start with a line of only this field.
     */
    private static final String FORMAT = "format";

    private static final int MAX_QUOTED_CHARS = 40;

    /** 60.000 means sixty or sixty thousand, depending on the writer's language. */
    private static final Pattern GROUPED = Pattern.compile("\\d{1,3}\\.\\d{3}");

    String toJson() {
        JsonObject json = new JsonObject();
        json.addProperty("space", cas ? "cas" : "raw");
        addBytes(json, "key", key);
        addBytes(json, "value", value);
        // A key stays visible for a moment after its deadline, but 0 is not a valid TTL.
        ttl.ifPresent(left ->
                json.addProperty(
                        TTL,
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

    /** Throws {@link IllegalArgumentException} unless an entry may have this field. */
    static void checkFieldName(String name) {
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
    }

    /**
     * Validates the fields of an object.
     *
     * @throws IllegalArgumentException if they are invalid
     */
    static ExportEntry of(Map<String, String> fields) {
        String space = fields.getOrDefault("space", "").strip();
        boolean cas = space.equalsIgnoreCase("cas");
        if (!cas && !space.equalsIgnoreCase("raw")) {
            throw new IllegalArgumentException(
                    "space is "
                            + (space.isEmpty() ? "missing" : quoted(space))
                            + "; it must be raw or cas");
        }
        Bytes key = bytes(fields, "key");
        Bytes value = bytes(fields, "value");
        reject(SizeLimits.keyProblem(key.size()));
        reject(SizeLimits.valueProblem(value.size()));
        Optional<Duration> ttl =
                Optional.ofNullable(fields.get(TTL))
                        .map(String::strip)
                        .filter(text -> !text.isEmpty())
                        .map(ExportEntry::parseTtl);
        if (ttl.isPresent() && !cas) {
            throw new IllegalArgumentException(
                    "a raw key cannot have ttl_ms; only CAS keys expire");
        }
        return new ExportEntry(cas, key, value, ttl);
    }

    /** A table with both columns can have an empty string in the unused one. */
    private static Bytes bytes(Map<String, String> fields, String field) {
        String text = fields.getOrDefault(field, "");
        String base64 = fields.getOrDefault(field + BASE64, "");
        boolean isGiven = fields.containsKey(field) || fields.containsKey(field + BASE64);
        if (!isGiven || (!text.isEmpty() && !base64.isEmpty())) {
            throw new IllegalArgumentException(
                    "exactly one of "
                            + field
                            + " and "
                            + field
                            + BASE64
                            + " is required, and null does not count");
        }
        try {
            var _ = Utf8.encodedLength(text); // rejects half of a surrogate pair
            return base64.isEmpty() ? Bytes.utf8(text) : Encoding.BASE64.decode(base64);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    field + (base64.isEmpty() ? ": " : BASE64 + " ") + e.getMessage(), e);
        }
    }

    private static Duration parseTtl(String number) {
        try {
            if (number.length() <= MAX_QUOTED_CHARS && !GROUPED.matcher(number).matches()) {
                long millis = new BigDecimal(number).longValueExact();
                reject(ExpiryLimits.keyTtlProblem(millis));
                return Duration.ofMillis(millis);
            }
        } catch (NumberFormatException | ArithmeticException _) {
            // Rejected below.
        }
        throw new IllegalArgumentException(
                "ttl_ms is %s; it must be an integer between 1 and %d, without separators"
                        .formatted(quoted(number), ExpiryLimits.MAX_TTL_MS));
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
