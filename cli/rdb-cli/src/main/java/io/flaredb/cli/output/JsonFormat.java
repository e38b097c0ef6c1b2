package io.flaredb.cli.output;

import com.google.gson.FieldNamingPolicy;
import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonPrimitive;
import com.google.gson.JsonSerializer;
import io.flaredb.bytes.Bytes;

/**
 * Serializes result records to single-line JSON.
 *
 * <p>Component names become snake_case fields, in declaration order. Null components are written as
 * {@code null}. {@link Bytes} and {@link Uint64} are written as strings. Thread-safe.
 */
public final class JsonFormat {
    private final Gson gson;

    /** Creates a format that writes keys and values in the given encoding. */
    public JsonFormat(Encoding encoding) {
        JsonSerializer<Bytes> bytes =
                (value, unused, unused2) -> new JsonPrimitive(encoding.encode(value));
        JsonSerializer<RegionBoundary> boundary =
                (value, unused, unused2) -> new JsonPrimitive(value.encode(encoding));
        JsonSerializer<Uint64> uint64 =
                (value, unused, unused2) -> new JsonPrimitive(value.toString());
        gson =
                new GsonBuilder()
                        .setFieldNamingPolicy(FieldNamingPolicy.LOWER_CASE_WITH_UNDERSCORES)
                        .serializeNulls()
                        .disableHtmlEscaping()
                        .registerTypeAdapter(Bytes.class, bytes)
                        .registerTypeAdapter(RegionBoundary.class, boundary)
                        .registerTypeAdapter(Uint64.class, uint64)
                        .create();
    }

    /**
     * Returns the result as JSON.
     *
     * @throws Encoding.NotUtf8Exception if the encoding cannot represent a key or value
     */
    public String format(Object result) {
        return gson.toJson(result);
    }
}
