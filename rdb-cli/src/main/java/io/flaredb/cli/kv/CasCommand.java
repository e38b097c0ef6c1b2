package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.HelpTexts;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedValue;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb cas} commands, which read and write versioned keys. */
@Command(
        name = "cas",
        description = "Read and write versioned keys with compare-and-swap (CAS).",
        subcommands = {
            CasCommand.Put.class,
            CasCommand.Get.class,
            CasCommand.Delete.class,
            CasCommand.Scan.class,
            CasBatchCommand.class
        })
public final class CasCommand extends CommandGroup {
    record FoundJson(boolean found, Bytes key, Uint64 version, Bytes value) {}

    record EntryJson(Bytes key, Uint64 version, Bytes value) {}

    record SwappedJson(boolean swapped, Uint64 version) {}

    record ConflictJson(boolean swapped, Uint64 currentVersion, @Nullable String currentValue) {}

    @Command(
            name = "put",
            description =
                    "Write a key if it is at the expected version, and print the new version.",
            footer = {
                "%nExit code 3: the key is not at the expected version; nothing was changed.",
                "%nExamples:",
                "  flaredb cas put counter 1 --expect 0     create it",
                "  flaredb cas put counter 2 --expect 1     change it"
            })
    static final class Put extends ClientCommand {
        @Mixin private PutArguments put;

        @Mixin private ExpectOption expect;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes key = put.key(options);
            Bytes value = put.value(options);
            CasResult result =
                    WriteOutcomeResolver.swap(() -> db.cas().put(key, expect.version, value));
            return report(key, expect.version, result, output);
        }
    }

    @Command(
            name = "get",
            description = "Read a key. Prints its version and its value on separate lines.",
            footer = "%nExit code 4: the key does not exist. Text output is then empty.")
    static final class Get extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            Optional<VersionedValue> found = stale.cas(db).get(name);
            if (output.isJson()) {
                output.json(
                        found.isPresent()
                                ? new FoundJson(
                                        true,
                                        name,
                                        new Uint64(found.get().version()),
                                        found.get().value())
                                : new NotFoundJson(name));
            } else if (found.isPresent()) {
                String value = output.encoded(found.get().value());
                output.line(Long.toUnsignedString(found.get().version()));
                output.line(value);
            } else {
                output.notFound(name);
            }
            return found.isPresent() ? ExitCode.OK : ExitCode.NOT_FOUND;
        }
    }

    @Command(
            name = "delete",
            description = "Delete a key if it is at the expected version.",
            footer = "%nExit code 3: the key is not at the expected version; nothing was changed.")
    static final class Delete extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Mixin private ExpectOption expect;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            CasResult result =
                    WriteOutcomeResolver.swap(() -> db.cas().delete(name, expect.version));
            return report(name, expect.version, result, output);
        }
    }

    @Command(
            name = "scan",
            description = "List keys, versions and values in key order.",
            footer =
                    "%nText output has one entry per line: key, tab, version, tab, value. Use -o json or --encoding hex if the data may contain tabs or line breaks.")
    static final class Scan extends ClientCommand {
        @Mixin private RangeOptions range;
        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            output.entries(
                    stale.cas(db)
                            .scan(
                                    range.range(options),
                                    ScanOptions.DEFAULT.withLimit(range.limit())),
                    entry ->
                            output.encoded(entry.key())
                                    + '\t'
                                    + Long.toUnsignedString(entry.version())
                                    + '\t'
                                    + output.encoded(entry.value()),
                    entry ->
                            new EntryJson(entry.key(), new Uint64(entry.version()), entry.value()));
            return ExitCode.OK;
        }
    }

    /** The {@code --expect} option. */
    static final class ExpectOption {
        @Option(
                names = "--expect",
                required = true,
                paramLabel = "N",
                converter = Converters.Unsigned64.class,
                description = "The version that the key must have; 0 means that it must not exist.")
        long version;
    }

    /**
     * Returns null if the value is absent or cannot be encoded, so that the conflict is still
     * reported.
     */
    private static @Nullable String encodeCurrentValue(Optional<Bytes> value, Output output) {
        try {
            return value.map(output::encoded).orElse(null);
        } catch (Encoding.NotUtf8Exception e) {
            output.diagnostic("the current value is not valid UTF-8; " + Encoding.HINT);
            return null;
        }
    }

    private static ExitCode report(
            Bytes key, long expectedVersion, CasResult result, Output output) {
        return switch (result) {
            case CasResult.Swapped(long version) -> {
                if (output.isJson()) {
                    output.json(new SwappedJson(true, new Uint64(version)));
                } else {
                    output.line(Long.toUnsignedString(version));
                }
                yield ExitCode.OK;
            }
            case CasResult.Conflict(long currentVersion, Optional<Bytes> currentValue) -> {
                if (output.isJson()) {
                    output.json(
                            new ConflictJson(
                                    false,
                                    new Uint64(currentVersion),
                                    encodeCurrentValue(currentValue, output)));
                } else {
                    output.conflict(key, currentVersion, expectedVersion);
                }
                yield ExitCode.CONFLICT;
            }
        };
    }
}
