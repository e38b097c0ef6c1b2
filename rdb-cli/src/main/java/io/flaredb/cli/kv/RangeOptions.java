package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.command.Converters;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The options that select the keys of a scan. */
final class RangeOptions {
    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = "--prefix",
            paramLabel = "KEY",
            description =
                    "Select the keys that start with this prefix. Cannot be combined with --from or --to.")
    private @Nullable String prefix;

    @Option(
            names = "--from",
            paramLabel = "KEY",
            description =
                    "Start of the range, inclusive. If omitted or empty, the range starts at the first key.")
    private @Nullable String from;

    @Option(
            names = "--to",
            paramLabel = "KEY",
            description =
                    "End of the range, exclusive. If omitted or empty, the range has no upper bound.")
    private @Nullable String to;

    @Option(
            names = "--limit",
            paramLabel = "N",
            converter = Limit.class,
            description = "Print at most N entries. Default: no limit.")
    private @Nullable Integer limit;

    KeyRange range(ClientOptions options) {
        if (prefix != null) {
            if (from != null || to != null) {
                throw new ParameterException(
                        mixee.commandLine(), "--prefix cannot be combined with --from or --to");
            }
            return KeyRange.startingWith(options.decode("--prefix", prefix));
        }
        return new KeyRange(bound("--from", from, options), bound("--to", to, options));
    }

    /** Returns the maximum number of entries to print. */
    long limit() {
        return limit == null ? Long.MAX_VALUE : limit;
    }

    private static Bytes bound(String label, @Nullable String text, ClientOptions options) {
        return text == null ? Bytes.EMPTY : options.decode(label, text);
    }

    static final class Limit extends Converters.Count {
        Limit() {
            super(Integer.MAX_VALUE);
        }
    }
}
