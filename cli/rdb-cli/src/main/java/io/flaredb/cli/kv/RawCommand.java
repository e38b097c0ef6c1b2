package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.HelpTexts;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** Implements the {@code flaredb raw} commands, which read and write unversioned keys. */
@Command(
        name = "raw",
        description = "Read and write raw keys (unversioned; the last write wins).",
        subcommands = {
            RawCommand.Put.class,
            RawCommand.Get.class,
            RawCommand.Delete.class,
            RawCommand.Scan.class,
            RawCommand.Count.class,
            RawCommand.BatchGet.class,
            RawCommand.BatchPut.class
        })
public final class RawCommand extends CommandGroup {
    record FoundJson(boolean found, Bytes key, Bytes value) {}

    record EntryJson(Bytes key, Bytes value) {}

    record KeyJson(Bytes key) {}

    @Command(
            name = "put",
            description = "Write a key.",
            footer = {
                "%nExamples:",
                "  flaredb raw put greeting hello",
                "  flaredb raw put photo --value-file photo.jpg",
                "  flaredb raw put -- -key -value"
            })
    static final class Put extends ClientCommand {
        @Mixin private PutArguments put;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes key = put.key(options);
            Bytes value = put.value(options);
            WriteOutcomeResolver.write(() -> db.raw().put(key, value));
            return output.acknowledge("written");
        }
    }

    @Command(
            name = "get",
            description = "Read a key.",
            footer = "%nExit code 4: the key does not exist. Text output is then empty.")
    static final class Get extends ClientCommand {
        @Parameters(paramLabel = "KEY", description = HelpTexts.KEY)
        private String key;

        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Bytes name = options.decode("KEY", key);
            Optional<Bytes> value = stale.raw(db).get(name);
            if (value.isEmpty()) {
                return output.notFound(name);
            }
            return output.result(
                    new FoundJson(true, name, value.get()),
                    () -> output.line(output.encoded(value.get())));
        }
    }

    @Command(
            name = "delete",
            description = "Delete a key or a range of keys. Succeeds even if none exist.",
            footer = {
                DeleteArguments.RANGE_HELP,
                "%nExamples:",
                "  flaredb raw delete greeting",
                "  flaredb raw delete --prefix session/",
                "  flaredb raw delete --from log/2024 --to log/2025",
                "  flaredb raw delete --all"
            })
    static final class Delete extends ClientCommand {
        @Mixin private DeleteArguments delete;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            switch (delete.selection(options)) {
                case DeleteArguments.SingleKey(Bytes key) ->
                        WriteOutcomeResolver.write(() -> db.raw().delete(key));
                case DeleteArguments.Range(KeyRange range) ->
                        WriteOutcomeResolver.write(() -> db.raw().deleteRange(range));
            }
            return output.acknowledge("deleted");
        }
    }

    @Command(
            name = "scan",
            description = "List keys and values in key order.",
            footer = {
                "%nText output has one entry per line: key, tab, value. Use -o json or --encoding"
                        + " hex if the data may contain tabs or line breaks.",
                "%nExamples:",
                "  flaredb raw scan --prefix user/ --keys-only",
                "  flaredb raw scan --prefix log/ --reverse --limit 10"
            })
    static final class Scan extends ClientCommand {
        @Mixin private ScanArguments scan;
        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Iterable<KeyValue> entries =
                    stale.raw(db).scan(scan.range(options), scan.scanOptions());
            return scan.isKeysOnly() ? printKeys(entries, output) : printEntries(entries, output);
        }
    }

    @Command(
            name = "count",
            description = "Count the keys in a range, or all keys.",
            footer = {
                "%nThe stores count the keys page by page. The result is exact unless keys in the range"
                        + " are created or deleted concurrently.",
                "%nExample:",
                "  flaredb raw count --prefix user/"
            })
    static final class Count extends ClientCommand {
        @Mixin private RangeOptions range;
        @Mixin private StaleOption stale;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            return output.count(stale.raw(db).count(range.toRange(options)));
        }
    }

    @Command(
            name = "batch-get",
            description = "Read several keys. Keys that do not exist are omitted.")
    static final class BatchGet extends ClientCommand {
        @Parameters(arity = "1..*", paramLabel = "KEY", description = "The keys to read.")
        private List<String> keys;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            List<Bytes> names = keys.stream().map(key -> options.decode("KEY", key)).toList();
            List<KeyValue> found = new ArrayList<>();
            db.raw().batchGet(names).forEach((key, value) -> found.add(new KeyValue(key, value)));
            return printEntries(found, output);
        }
    }

    @Command(name = "batch-put", description = "Write several keys, atomically within each region.")
    static final class BatchPut extends ClientCommand {

        @Parameters(
                arity = "1..*",
                paramLabel = "KEY VALUE",
                description =
                        "Alternating keys and values. If a key is repeated, its last value is"
                                + " written.")
        private List<String> pairs;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            if (pairs.size() % 2 != 0) {
                throw new UsageException("the last KEY has no VALUE");
            }
            Map<Bytes, Bytes> entries = new LinkedHashMap<>();
            for (int i = 0; i < pairs.size(); i += 2) {
                entries.put(
                        options.decode("KEY", pairs.get(i)),
                        options.decode("VALUE", pairs.get(i + 1)));
            }
            WriteOutcomeResolver.write(() -> db.raw().batchPut(entries));
            return output.acknowledge("written");
        }
    }

    private static ExitCode printKeys(Iterable<KeyValue> entries, Output output) {
        return output.entries(
                entries, entry -> output.encoded(entry.key()), entry -> new KeyJson(entry.key()));
    }

    private static ExitCode printEntries(Iterable<KeyValue> entries, Output output) {
        return output.entries(
                entries,
                entry -> output.encoded(entry.key()) + '\t' + output.encoded(entry.value()),
                entry -> new EntryJson(entry.key(), entry.value()));
    }
}
