package io.flaredb.cli.output;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/** A JSON object whose fields keep their order. {@link JsonFormat} serializes it. */
public final class JsonFields {
    final Map<String, @Nullable Object> values = new LinkedHashMap<>();

    /** Adds a field, which is converted by {@link #plain}. */
    public JsonFields add(String name, @Nullable Object value) {
        values.put(name, plain(value));
        return this;
    }

    /** Adds an ID, timestamp or version; see {@link Uint64}. */
    public JsonFields addUnsigned(String name, long value) {
        return add(name, new Uint64(value));
    }

    /**
     * Converts a value for JSON or a table. An empty optional becomes null, and an {@code
     * OptionalLong} is an ID. A constant gets its name in kebab case, and a time has whole seconds.
     */
    static @Nullable Object plain(@Nullable Object value) {
        return switch (value) {
            case Optional<?> optional -> plain(optional.orElse(null));
            case OptionalLong id -> id.isPresent() ? new Uint64(id.getAsLong()) : null;
            case Enum<?> constant -> Output.nameOf(constant);
            case Instant time -> time.truncatedTo(ChronoUnit.SECONDS).toString();
            case null, default -> value;
        };
    }
}
