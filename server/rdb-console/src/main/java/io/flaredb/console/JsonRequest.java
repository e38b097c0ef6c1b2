package io.flaredb.console;

import com.google.common.base.Ascii;
import com.google.common.base.Preconditions;
import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The fields of an API request. Each method throws {@link InvalidRequestException} if its field is
 * invalid.
 */
record JsonRequest(JsonObject fields) {
    private static final int MAX_QUOTED_CHARS = 80;

    static JsonRequest parse(String body) {
        try {
            return new JsonRequest(JsonParser.parseString(body).getAsJsonObject());
        } catch (JsonParseException | IllegalStateException e) {
            throw new InvalidRequestException("the request body must be a JSON object", e);
        }
    }

    boolean has(String name) {
        return fields.has(name) && !fields.get(name).isJsonNull();
    }

    boolean flag(String name) {
        return new JsonPrimitive(true).equals(fields.get(name));
    }

    /** Returns 0 if the field is absent. */
    int index(String name) {
        return has(name)
                ? field(
                        name,
                        "between 0 and " + Integer.MAX_VALUE,
                        text ->
                                Math.toIntExact(
                                        Integer.toUnsignedLong(Integer.parseUnsignedInt(text))))
                : 0;
    }

    Bytes bytes(String name) {
        return field(name, "Base64", text -> Bytes.wrap(Base64.getDecoder().decode(text)));
    }

    long version() {
        return field("version", "an unsigned 64-bit integer", Long::parseUnsignedLong);
    }

    LeaseId lease(String name) {
        return field(name, "32 hexadecimal digits", LeaseId::parse);
    }

    List<LeaseId> leases(String name, int maxCount) {
        if (!(fields.get(name) instanceof JsonArray ids) || ids.size() > maxCount) {
            throw new InvalidRequestException(
                    "%s must be an array of at most %d lease IDs".formatted(name, maxCount));
        }
        return ids.asList().stream()
                .map(id -> {
                    var element = new JsonObject();
                    element.add(name, id);
                    return new JsonRequest(element).lease(name);
                })
                .toList();
    }

    /** Returns the first digits of a lease ID, in lower case. */
    String leasePrefix() {
        return field(
                "id",
                "1 to 32 hexadecimal digits",
                text -> {
                    Preconditions.checkArgument(text.matches("\\p{XDigit}{1,32}"));
                    return Ascii.toLowerCase(text);
                });
    }

    long etcdLease(String name) {
        return field(name, "up to 16 hexadecimal digits", text -> Long.parseUnsignedLong(text, 16));
    }

    @Nullable UUID feed() {
        return has("feed") ? field("feed", "a UUID", UUID::fromString) : null;
    }

    /** Returns an empty prefix if the field is absent. */
    Bytes prefix() {
        return has("prefix") ? bytes("prefix") : Bytes.EMPTY;
    }

    /**
     * Returns the keys that start with {@code prefix} and are not below {@code from}. Both are
     * optional.
     */
    KeyRange range() {
        KeyRange range = KeyRange.startingWith(prefix());
        return has("from") ? range.intersect(new KeyRange(bytes("from"), Bytes.EMPTY)) : range;
    }

    /** Returns the keys that start with {@code prefix} and are below {@code from}. */
    KeyRange precedingRange() {
        return KeyRange.startingWith(prefix()).intersect(new KeyRange(Bytes.EMPTY, bytes("from")));
    }

    /** A TTL of 0 removes the expiry. Without a TTL or a lease, the key keeps its expiry. */
    Expiry expiry() {
        if (!has("ttlSeconds")) {
            return has("lease") ? Expiry.lease(lease("lease")) : Expiry.keep();
        }
        int seconds = index("ttlSeconds");
        return seconds == 0 ? Expiry.none() : Expiry.after(Duration.ofSeconds(seconds));
    }

    <T> T field(String name, String allowed, Function<String, T> parser) {
        if (!(fields.get(name) instanceof JsonPrimitive value)) {
            throw new InvalidRequestException(
                    "%s is required; it must be %s".formatted(name, allowed));
        }
        try {
            return parser.apply(value.getAsString());
        } catch (IllegalArgumentException | ArithmeticException e) {
            throw new InvalidRequestException(
                    "%s is %s; it must be %s"
                            .formatted(
                                    name,
                                    Ascii.truncate(value.toString(), MAX_QUOTED_CHARS, "..."),
                                    allowed),
                    e);
        }
    }
}
