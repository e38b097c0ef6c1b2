package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.output.UsageException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options that select a key range: {@code --prefix}, {@code --from} and {@code --to}. */
public final class RangeOptions {

    @Option(
            names = "--prefix",
            paramLabel = "PREFIX",
            description =
                    "Select the keys that start with this prefix. Cannot be combined with --from or"
                            + " --to.")
    private @Nullable String prefix;

    @Option(
            names = "--from",
            paramLabel = "KEY",
            description =
                    "Start of the range, inclusive. If omitted, the range starts at the"
                            + " first key.")
    private @Nullable String from;

    @Option(
            names = "--to",
            paramLabel = "KEY",
            description =
                    "End of the range, exclusive. If omitted, the range has no upper" + " bound.")
    private @Nullable String to;

    /** Returns whether any of the options is on the command line. */
    boolean isGiven() {
        return prefix != null || from != null || to != null;
    }

    /** Returns the selected range, which is the whole key space if no option is given. */
    public KeyRange toRange(ClientOptions options) {
        if (prefix != null) {
            if (from != null || to != null) {
                throw new UsageException("--prefix cannot be combined with --from or --to");
            }
            return KeyRange.startingWith(options.decode("--prefix", prefix));
        }
        return new KeyRange(bound("--from", from, options), bound("--to", to, options));
    }

    /**
     * Rejects a {@code --from} or {@code --to} option that is present but empty.
     *
     * @param range the result of {@link #toRange}
     */
    void rejectEmptyBounds(KeyRange range) {
        if (from != null && range.startInclusive().isEmpty()) {
            throw new UsageException("--from is empty; omit it to start at the first key");
        }
        if (to != null && range.endExclusive().isEmpty()) {
            throw new UsageException("--to is empty; omit it to include the last key");
        }
    }

    private static Bytes bound(String label, @Nullable String text, ClientOptions options) {
        return text == null ? Bytes.EMPTY : options.decode(label, text);
    }
}
