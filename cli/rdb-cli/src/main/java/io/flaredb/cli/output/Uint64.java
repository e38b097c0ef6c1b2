package io.flaredb.cli.output;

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
}
