package io.flaredb.cli.kv;

import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.ClientOptions;
import io.flaredb.client.ScanOptions;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/**
 * The options of a scan command: the key range, the order, the limit and whether to print values.
 */
final class ScanArguments {
    @Mixin private RangeOptions range;

    @AtMost(Integer.MAX_VALUE)
    @Option(names = "--limit", description = "Print at most N entries. Default: no limit.")
    private @Nullable Integer limit;

    @Option(
            names = "--reverse",
            description =
                    "Scan in descending key order. --from and --to remain the lower and upper"
                            + " bound.")
    private boolean reverse;

    @Option(names = "--keys-only", description = "Do not fetch or print values.")
    private boolean keysOnly;

    KeyRange range(ClientOptions options) {
        return range.toRange(options);
    }

    ScanOptions scanOptions() {
        ScanOptions options = ScanOptions.DEFAULT.withReverse(reverse).withKeysOnly(keysOnly);
        return limit == null ? options : options.withLimit(limit);
    }

    boolean isKeysOnly() {
        return keysOnly;
    }
}
