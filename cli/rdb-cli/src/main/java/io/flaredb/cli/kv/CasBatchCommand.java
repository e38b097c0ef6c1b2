package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** Implements {@code flaredb cas batch}, an atomic compare-and-swap on several keys. */
@Command(
        name = "batch",
        description =
                "Atomically write, delete and check several keys if all are at their"
                        + " expected versions.",
        footer = {
            "%nPrints each key and its new version: puts first, then deletes, then checks.",
            "The TTL and lease options apply to the key of every --put.",
            "Use --encoding hex or base64 for a VALUE that starts with a dash.",
            "%nExit code 3: a key is not at its expected version; nothing was changed.",
            "%nExample: transfer a lease only if the configuration is unchanged",
            "  flaredb cas batch --put lease 4 node-2 --check config 7"
        })
final class CasBatchCommand extends ClientCommand {
    private static final int PUT_ARITY = 3;
    private static final int PAIR_ARITY = 2;

    @Option(
            names = "--put",
            arity = "3",
            paramLabel = "KEY VERSION VALUE",
            hideParamSyntax = true,
            description =
                    "Write a key that is at VERSION; 0 means that it must not exist, and 'any' writes it unconditionally. Repeatable.")
    private List<String> puts = new ArrayList<>();

    @Option(
            names = "--delete",
            arity = "2",
            paramLabel = "KEY VERSION",
            hideParamSyntax = true,
            description = "Delete a key that is at VERSION. Repeatable.")
    private List<String> deletes = new ArrayList<>();

    @Option(
            names = "--check",
            arity = "2",
            paramLabel = "KEY VERSION",
            hideParamSyntax = true,
            description = "Require that a key is at VERSION, without changing it. Repeatable.")
    private List<String> checks = new ArrayList<>();

    @Mixin private ExpiryOptions.OfUpsert expiryOptions;

    record AppliedJson(boolean swapped, List<KeyVersionJson> versions) {}

    record ConflictJson(boolean swapped, List<KeyVersionJson> currentVersions) {}

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        List<CasOperation> operations = operations();
        return switch (WriteOutcomeResolver.batch(() -> db.cas().batch(operations))) {
            case CasBatchResult.Swapped(var versions) -> {
                if (output.isJson()) {
                    output.json(new AppliedJson(true, json(versions)));
                } else {
                    versions.forEach((key, version) ->
                            output.line(
                                    output.encoded(key) + '\t' + Long.toUnsignedString(version)));
                }
                yield ExitCode.OK;
            }
            case CasBatchResult.Conflict(var currentVersions) -> {
                if (output.isJson()) {
                    output.json(new ConflictJson(false, json(currentVersions)));
                } else {
                    reportConflicts(operations, currentVersions, output);
                }
                yield ExitCode.CONFLICT;
            }
        };
    }

    private List<CasOperation> operations() {
        List<CasOperation> operations = new ArrayList<>();
        Expiry expiry = expiryOptions.expiry(Expiry.keep());
        if (puts.isEmpty() && !(expiry instanceof Expiry.Keep)) {
            throw new UsageException("a TTL or lease option requires at least one --put");
        }
        for (int i = 0; i < puts.size(); i += PUT_ARITY) {
            Bytes key = options.decode("KEY", puts.get(i));
            String version = puts.get(i + 1);
            Bytes value = options.decode("VALUE", puts.get(i + 2));
            operations.add(
                    version.equals("any")
                            ? CasOperation.put(key, value, expiryOptions.expiry(Expiry.none()))
                            : CasOperation.swap(key, version("--put", version), value, expiry));
        }
        for (int i = 0; i < deletes.size(); i += PAIR_ARITY) {
            operations.add(
                    CasOperation.delete(
                            options.decode("KEY", deletes.get(i)),
                            version("--delete", deletes.get(i + 1))));
        }
        for (int i = 0; i < checks.size(); i += PAIR_ARITY) {
            operations.add(
                    CasOperation.check(
                            options.decode("KEY", checks.get(i)),
                            version("--check", checks.get(i + 1))));
        }
        return operations;
    }

    private long version(String option, String text) {
        try {
            return Converters.unsigned64(text);
        } catch (TypeConversionException e) {
            throw new UsageException(
                    "invalid value for VERSION of option '" + option + "': " + e.getMessage(), e);
        }
    }

    private static void reportConflicts(
            List<CasOperation> operations, Map<Bytes, Long> versions, Output output) {
        for (CasOperation operation : operations) {
            long current = versions.getOrDefault(operation.key(), 0L);
            if (operation instanceof CasOperation.Conditional conditional
                    && current != conditional.expectedVersion()) {
                output.conflict(operation.key(), current, conditional.expectedVersion());
            }
        }
    }

    private static List<KeyVersionJson> json(Map<Bytes, Long> versions) {
        return versions.entrySet().stream()
                .map(entry -> new KeyVersionJson(entry.getKey(), new Uint64(entry.getValue())))
                .toList();
    }
}
