package io.flaredb.cli.output;

import java.util.List;
import java.util.stream.Collectors;

/**
 * An unsigned 64-bit ID, timestamp or version in a command's result.
 *
 * <p>JSON output writes it as a decimal string, as protobuf's JSON mapping does, because jq and
 * JavaScript round numbers above 2<sup>53</sup>.
 */
public record Uint64(long value) {
    @Override
    public String toString() {
        return Long.toUnsignedString(value);
    }

    /** Formats IDs as an option takes them: separated by commas, and each only once. */
    public static String join(List<Long> ids) {
        return ids.stream().distinct().map(Long::toUnsignedString).collect(Collectors.joining(","));
    }
}
