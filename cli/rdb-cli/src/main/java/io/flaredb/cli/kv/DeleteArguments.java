package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.output.UsageException;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * The arguments of a delete command, which select either one key or a key range.
 *
 * <p>A range that covers every possible key requires {@code --all}, so that an unset shell variable
 * in {@code --prefix "$P"} cannot delete the whole key space. For the same reason, an empty {@code
 * --from} or {@code --to} is rejected instead of being treated as unbounded.
 */
final class DeleteArguments {
    /** The help text on range deletes. */
    static final String RANGE_HELP =
            "%nA range delete is atomic within each region, but not across regions. A range that"
                    + " covers all keys, such as --prefix '', requires --all. To leave one side of"
                    + " the range unbounded, omit --from or --to; an empty value is rejected.";

    /** The keys that a delete command applies to. */
    sealed interface Selection {}

    record SingleKey(Bytes key) implements Selection {}

    record Range(KeyRange range) implements Selection {}

    @Parameters(
            arity = "0..1",
            paramLabel = "KEY",
            description = "The key to delete. Omit it to delete a range.")
    private @Nullable String key;

    @Mixin private RangeOptions rangeOptions;

    @Option(names = "--all", description = "Delete all keys.")
    private boolean all;

    /**
     * Returns the selected key or range.
     *
     * @throws UsageException if the arguments are missing or contradictory, the range is inverted,
     *     or it covers all keys or has an empty bound without {@code --all}
     */
    Selection selection(ClientOptions options) {
        boolean hasRange = all || rangeOptions.isGiven();
        if (key != null) {
            if (hasRange) {
                throw new UsageException(
                        "KEY cannot be combined with --prefix, --from, --to or --all");
            }
            return new SingleKey(options.decode("KEY", key));
        }
        if (!hasRange) {
            throw new UsageException("specify a KEY, a range (--prefix, --from or --to), or --all");
        }
        KeyRange range = rangeOptions.toRange(options);
        if (range.isEmpty() && !range.startInclusive().equals(range.endExclusive())) {
            throw new UsageException(
                    "--from %s is after --to %s; swap the bounds"
                            .formatted(range.startInclusive(), range.endExclusive()));
        }
        if (coversAllKeys(range) != all) {
            throw new UsageException(
                    all
                            ? "--all cannot be combined with a narrower range"
                            : "the range covers all keys; use --all to delete them");
        }
        if (!all) {
            rangeOptions.rejectEmptyBounds(range);
        }
        return new Range(range);
    }

    /**
     * Compares with the extreme keys, because non-empty bounds such as {@code --from 00} may
     * exclude nothing.
     */
    private static boolean coversAllKeys(KeyRange range) {
        byte[] largestKey = new byte[SizeLimits.MAX_KEY_BYTES];
        Arrays.fill(largestKey, (byte) 0xff);
        Bytes smallestKey = Bytes.wrap(new byte[1]);
        return range.contains(smallestKey) && range.contains(Bytes.wrap(largestKey));
    }
}
