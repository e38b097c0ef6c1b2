package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.HelpTexts;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.StringJoiner;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.TypeConversionException;

/** Implements the {@code flaredb cas} commands, which read and write versioned keys. */
@Command(
        name = "cas",
        description = "Read and write versioned keys with compare-and-swap (CAS).",
        subcommands = {
            CasCommand.Put.class,
            CasCommand.Increment.class,
            CasCommand.Get.class,
            CasCommand.Delete.class,
            CasCommand.Expire.class,
            CasCommand.Scan.class,
            CasCommand.Count.class,
            CasCommand.BatchGet.class,
            CasBatchCommand.class
        })
public final class CasCommand extends CommandGroup {
    private static final String CONSISTENCY_HELP =
            "%nThe result is from a single point in time, unless --stale is given.";

    private static final String EXPIRY_COLUMN_HELP =
            "A key that expires has a further column, such as 'ttl 9.873s' or 'lease ID'.";

    /** The result of a write without a version whose key does not exist. */
    private static final CasResult ABSENT = new CasResult.Conflict(0, Optional.empty());

    /** The value is a string because JavaScript and jq round 64-bit numbers. */
    record IncrementedJson(Uint64 version, String value) {}

    record SwappedJson(boolean swapped, Uint64 version) {}

    record ConflictJson(boolean swapped, Uint64 currentVersion, @Nullable String currentValue) {}

    @Command(
            name = "put",
            description =
                    "Write a key if it is at the expected version, and print the new version.",
            footer = {
                "%nExit code 3: the key is not at the expected version; nothing was changed.",
                "%nExamples:",
                "  flaredb cas put counter 1 --expect 0     create the key",
                "  flaredb cas put counter 2 --expect 1     update it if it is at version 1",
                "  flaredb cas put counter 9 --expect any   write it unconditionally",
                "  flaredb cas put otp 4711 --expect 0 --ttl 5m"
            })
    static final class Put extends ClientCommand {
        @Mixin private PutArguments put;

        /** Empty for {@code any}. */
        @Option(
                names = "--expect",
                required = true,
                paramLabel = "N|any",
                converter = VersionOrAny.class,
                description =
                        "The version that the key must have; 0 means that it must not exist. With"
                                + " 'any', the key is written regardless of its version, and loses its TTL or lease.")
        private OptionalLong expected;

        @Mixin private ExpiryOptions.OfUpsert expiryOptions;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes key = put.key(options);
            Expiry expiry =
                    expiryOptions.expiry(expected.isPresent() ? Expiry.keep() : Expiry.none());
            Bytes value = put.value(options);
            CasResult result =
                    WriteOutcomeResolver.swap(() ->
                            expected.isPresent()
                                    ? db.cas().put(key, expected.getAsLong(), value, expiry)
                                    : new CasResult.Swapped(db.cas().put(key, value, expiry)));
            // An unconditional put cannot conflict, so its expected version is never reported.
            return report(key, expected.orElse(0), result, output);
        }
    }

    @Command(
            name = "increment",
            description = "Add a number to a key atomically, and print the new value.",
            footer = {
                "%nThe value is a signed 64-bit decimal integer. A key that does not exist counts as"
                        + " 0. Any other value, or an overflow, is an error and changes nothing.",
                "%nExamples:",
                "  flaredb cas increment visits",
                "  flaredb cas increment stock --by -5",
                "  flaredb cas increment requests/alice --ttl-if-created 1m"
            })
    static final class Increment extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Option(
                names = "--by",
                paramLabel = "N",
                converter = Signed64.class,
                description = "The number to add; may be negative. Default: 1.")
        private long delta = 1;

        @Mixin private ExpiryOptions.OfUpsert expiryOptions;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            Expiry expiry = expiryOptions.expiry(Expiry.keep());
            IncrementResult result =
                    WriteOutcomeResolver.increment(() -> db.cas().increment(name, delta, expiry));
            String value = Long.toString(result.value());
            return output.result(new IncrementedJson(new Uint64(result.version()), value), value);
        }
    }

    @Command(
            name = "get",
            description = "Read a key. Prints its version and its value on separate lines.",
            footer = {
                "%nFor a key that expires, a further line has the remaining time, such as 'ttl 9.873s', or 'lease ID'.",
                "%nExit code 4: the key does not exist. Text output is then empty."
            })
    static final class Get extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            Optional<VersionedValue> found = stale.cas(db).get(name);
            if (found.isEmpty()) {
                return output.notFound(name);
            }
            VersionedEntry entry = toEntry(name, found.get());
            if (output.isJson()) {
                Map<String, Object> json = new LinkedHashMap<>(Map.of("found", true));
                json.putAll(toJson(entry, true));
                output.json(json);
            } else {
                String value = output.encoded(entry.value());
                output.line(Long.toUnsignedString(entry.version()));
                output.line(value);
                ExpiryFormat.text(entry).ifPresent(output::line);
            }
            return ExitCode.OK;
        }
    }

    @Command(
            name = "delete",
            description = "Delete a key or a range of keys.",
            footer = {
                DeleteArguments.RANGE_HELP
                        + " A deleted key that is created again never reuses a version.",
                "%nExit code 3: the key is not at the expected version; nothing was changed.",
                "%nExamples:",
                "  flaredb cas delete counter",
                "  flaredb cas delete counter --expect 2",
                "  flaredb cas delete --prefix lock/",
                "  flaredb cas delete --from job/100 --to job/200",
                "  flaredb cas delete --all"
            })
    static final class Delete extends ClientCommand {

        @Option(
                names = "--expect",
                paramLabel = "N|any",
                converter = VersionOrAny.class,
                description =
                        "The version that the key must have; not allowed with a range. Default: any.")
        private OptionalLong expected = OptionalLong.empty();

        @Mixin private DeleteArguments delete;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            return switch (delete.selection(options)) {
                case DeleteArguments.SingleKey(Bytes key) -> deleteKey(db, key, output);
                case DeleteArguments.Range(KeyRange range) -> deleteRange(db, range, output);
            };
        }

        private ExitCode deleteKey(FlareDb db, Bytes key, Output output) {
            if (expected.isEmpty()) {
                CasResult result =
                        WriteOutcomeResolver.swap(
                                () -> db.cas().delete(key) ? new CasResult.Swapped(0) : ABSENT);
                if (result instanceof CasResult.Swapped) {
                    return output.acknowledge("deleted");
                }
                output.notFound(key, Map.of("deleted", false));
                return ExitCode.OK;
            }
            long version = expected.getAsLong();
            CasResult result = WriteOutcomeResolver.swap(() -> db.cas().delete(key, version));
            return report(key, version, result, output);
        }

        private ExitCode deleteRange(FlareDb db, KeyRange range, Output output) {
            if (expected.isPresent()) {
                throw new UsageException(
                        "--expect cannot be combined with a range; a range delete is"
                                + " unconditional");
            }
            WriteOutcomeResolver.write(() -> db.cas().deleteRange(range));
            return output.acknowledge("deleted");
        }
    }

    @Command(
            name = "expire",
            description = "Set or clear a key's TTL or lease, and print the new version.",
            footer = {
                "%nRequires --ttl, --lease or --no-ttl. Exit code 4: the key does not exist.",
                "%nExample:",
                "  flaredb cas expire session/42 --ttl 30m"
            })
    static final class Expire extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Mixin private ExpiryOptions expiryOptions;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            Expiry expiry = expiryOptions.newExpiry();
            CasResult result =
                    WriteOutcomeResolver.swap(() -> {
                        OptionalLong version = db.cas().expire(name, expiry);
                        return version.isPresent()
                                ? new CasResult.Swapped(version.getAsLong())
                                : ABSENT;
                    });
            return result instanceof CasResult.Swapped
                    ? report(name, 0, result, output)
                    : output.notFound(name);
        }
    }

    @Command(
            name = "scan",
            description = "List keys, versions and values in key order.",
            footer = {
                "%nText output has one entry per line: key, tab, version, tab, value. --keys-only"
                        + " prints the key and the version. Use -o json or --encoding hex if the data"
                        + " may contain tabs or line breaks.",
                EXPIRY_COLUMN_HELP,
                CONSISTENCY_HELP,
                "%nExamples:",
                "  flaredb cas scan --prefix lock/ --keys-only",
                "  flaredb cas scan --prefix job/ --reverse --limit 1"
            })
    static final class Scan extends ClientCommand {
        @Mixin private ScanArguments scan;
        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            KeyRange range = scan.range(options);
            return printEntries(
                    print -> stale.cas(db).forEach(range, scan.scanOptions(), print),
                    !scan.isKeysOnly(),
                    output);
        }
    }

    @Command(
            name = "count",
            description = "Count the keys in a range, or all keys.",
            footer = {CONSISTENCY_HELP, "%nExample:", "  flaredb cas count --prefix lock/"})
    static final class Count extends ClientCommand {
        @Mixin private RangeOptions range;
        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            return output.count(stale.cas(db).count(range.toRange(options)));
        }
    }

    @Command(
            name = "batch-get",
            description =
                    "Read several keys with their versions. Keys that do not exist are omitted.",
            footer = {
                "%nText output has one entry per line: key, tab, version, tab, value.",
                EXPIRY_COLUMN_HELP,
                "%nExample:",
                "  flaredb cas batch-get lease config"
            })
    static final class BatchGet extends ClientCommand {
        @Parameters(arity = "1..*", paramLabel = "KEY", description = "The keys to read.")
        private List<String> keys;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<Bytes> names = keys.stream().map(key -> options.decode("KEY", key)).toList();
            List<VersionedEntry> entries = new ArrayList<>();
            db.cas().batchGet(names).forEach((key, found) -> entries.add(toEntry(key, found)));
            return printEntries(entries::forEach, true, output);
        }
    }

    /** Parses a signed 64-bit decimal integer. */
    static final class Signed64 implements ITypeConverter<Long> {
        @Override
        public Long convert(String text) {
            try {
                return Long.parseLong(text);
            } catch (NumberFormatException e) {
                throw new TypeConversionException(
                        "'%s' is not an integer between %d and %d"
                                .formatted(text, Long.MIN_VALUE, Long.MAX_VALUE));
            }
        }
    }

    /** Parses a version, or {@code any} as an empty value. */
    static final class VersionOrAny implements ITypeConverter<OptionalLong> {
        @Override
        public OptionalLong convert(String text) {
            if (text.equals("any")) {
                return OptionalLong.empty();
            }
            try {
                return OptionalLong.of(Converters.unsigned64(text));
            } catch (TypeConversionException e) {
                throw new TypeConversionException(e.getMessage() + "; specify a version or 'any'");
            }
        }
    }

    private static VersionedEntry toEntry(Bytes key, VersionedValue found) {
        return new VersionedEntry(key, found.version(), found.value(), found.ttl(), found.lease());
    }

    private static ExitCode printEntries(
            Consumer<Consumer<VersionedEntry>> entries, boolean withValues, Output output) {
        return output.entriesFrom(
                entries,
                entry -> toLine(entry, withValues, output),
                entry -> toJson(entry, withValues));
    }

    private static String toLine(VersionedEntry entry, boolean withValue, Output output) {
        StringJoiner line =
                new StringJoiner("\t")
                        .add(output.encoded(entry.key()))
                        .add(Long.toUnsignedString(entry.version()));
        if (withValue) {
            line.add(output.encoded(entry.value()));
        }
        ExpiryFormat.text(entry).ifPresent(line::add);
        return line.toString();
    }

    private static Map<String, Object> toJson(VersionedEntry entry, boolean withValue) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("key", entry.key());
        json.put("version", new Uint64(entry.version()));
        if (withValue) {
            json.put("value", entry.value());
        }
        ExpiryFormat.addTo(json, entry);
        return json;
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
            case CasResult.Swapped(long version) ->
                    output.result(
                            new SwappedJson(true, new Uint64(version)),
                            Long.toUnsignedString(version));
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
