package io.flaredb.cli.backup;

import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.BulkCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.OutputCommand;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.client.backup.BackupFiles;
import io.flaredb.client.backup.BackupInfo;
import io.flaredb.client.backup.BackupOptions;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.client.backup.RestoreOptions;
import io.flaredb.client.backup.RestoreResult;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb backup}. */
@Command(
        name = "backup",
        description = "Create, verify and restore backups.",
        footer =
                "%nFor s3:// URLs, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, or AWS_PROFILE. AWS_ENDPOINT_URL selects a server other than Amazon S3.",
        synopsisSubcommandLabel = "COMMAND",
        subcommands = {
            BackupCommand.Create.class,
            BackupCommand.Verify.class,
            BackupCommand.Show.class,
            BackupCommand.Restore.class
        })
public final class BackupCommand extends CommandGroup {

    private static JsonFields json(BackupInfo info) {
        return new JsonFields()
                .add("id", info.id())
                .addUnsigned("cluster_id", info.clusterId())
                .addUnsigned("timestamp", info.timestamp())
                .add("created", info.created().toString())
                .add("base", info.base())
                .add("raw_keys", info.rawKeys())
                .add("cas_keys", info.casKeys())
                .add("omitted_leased_keys", info.omittedLeasedKeys())
                .add("extensions", info.extensions())
                .add("data_bytes", info.dataBytes())
                .add("stored_bytes", info.storedBytes())
                .add("users", info.users())
                .add("roles", info.roles())
                .add("replicas", info.replicas())
                .add("protected_prefixes", info.protectedPrefixes());
    }

    record RestoreJson(JsonFields backup, Uint64 versionBase) {}

    @Command(
            name = "create",
            description = "Write a consistent backup while the cluster serves.",
            footer =
                    "%nThe backup has the raw and CAS keys with versions and TTLs, all etcd key spaces, and the users, roles and token hashes. A key with a lease gets the lease's remaining time as its TTL. Locks and elections are omitted. The timeout applies to each request; its default is 30s.")
    static final class Create extends BulkCommand {
        @Parameters(
                paramLabel = "LOCATION",
                converter = BackupLocation.Converter.class,
                description = "A new or empty directory, or s3://BUCKET/PREFIX.")
        private BackupLocation location;

        @Option(
                names = "--base",
                paramLabel = "OLDER",
                converter = BackupLocation.Converter.class,
                description =
                        "Store only the changes since this backup. Both must be directories, or be in the same bucket. A restore needs both.")
        private @Nullable BackupLocation base;

        @Between(min = "1KiB", max = "1024GiB")
        @Option(
                names = "--rate-limit",
                description = "Read at most this much per second. Default: 128MiB.")
        private long rateLimit = BackupOptions.DEFAULT.rateLimit();

        @Mixin private BackupKeyOption keys;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            warnIfReplicasDiffer(db, output);
            BackupOptions full = BackupOptions.DEFAULT.withRateLimit(rateLimit);
            BackupInfo info =
                    base == null
                            ? create(db, full)
                            : keys.use(base, older -> create(db, full.withBase(older)));
            if (output.isJson()) {
                output.json(json(info));
            } else {
                output.line(
                        "created %s; wrote %s"
                                .formatted(summary(info), Table.size(info.storedBytes())));
                if (info.omittedLeasedKeys() > 0) {
                    output.line("keys of locks and elections omitted: " + info.omittedLeasedKeys());
                }
            }
            return ExitCode.OK;
        }

        /** The regions keep serving after a rollback has lost writes that only one store has. */
        private static void warnIfReplicasDiffer(FlareDb db, Output output) {
            if (db.cluster().stores().stream()
                    .flatMap(store -> store.stats().stream())
                    .anyMatch(stats -> !stats.inconsistencies().isEmpty())) {
                output.diagnostic(
                        "warning: replicas differ, so this backup may have damaged data; keep the older backups, and run 'flaredb health'");
            }
        }

        private BackupInfo create(FlareDb db, BackupOptions settings) {
            return keys.useWithProgress(
                    location,
                    options,
                    (storage, progress) ->
                            db.backups().create(storage, settings.withProgress(progress)));
        }
    }

    @Command(
            name = "restore",
            description = "Load a backup into an empty cluster.",
            footer =
                    "%nThe cluster serves no keys until all are loaded. The timeout applies to each request; its default is 30s.%n%nExit code 1: the backup is corrupt or needs another key, or the cluster holds data.%nExit code 6: the restore was interrupted; repeat it.")
    static final class Restore extends BulkCommand {
        @Parameters(
                paramLabel = "LOCATION",
                converter = BackupLocation.Converter.class,
                description = "The backup's directory, or s3://BUCKET/PREFIX.")
        private BackupLocation location;

        @Option(
                names = "--above",
                paramLabel = "NUMBER",
                description =
                        "Continue versions and timestamps above this one. Needed only if they jumped after the backup, as in an unsafe recovery.")
        private long above;

        @Mixin private BackupKeyOption keys;

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            RestoreOptions settings = RestoreOptions.DEFAULT.withAbove(above);
            RestoreResult result =
                    keys.useWithProgress(
                            location,
                            options,
                            (storage, progress) ->
                                    db.backups().restore(storage, settings.withProgress(progress)));
            if (result.replicas() < result.backup().replicas()) {
                output.diagnostic(
                        "the original cluster had %1$d replicas per region, but this one has %2$d; add stores and run 'flaredb config set replicas %1$d'"
                                .formatted(result.backup().replicas(), result.replicas()));
            }
            Uint64 versionBase = new Uint64(result.versionBase());
            if (output.isJson()) {
                output.json(new RestoreJson(json(result.backup()), versionBase));
            } else {
                output.line("restored " + summary(result.backup()));
                output.line("versions and timestamps continue above " + versionBase);
                reportOmittedKeys(result.backup(), output);
            }
            return ExitCode.OK;
        }
    }

    /** A command that needs no cluster. */
    abstract static class OfflineCommand extends OutputCommand {

        @Parameters(
                paramLabel = "LOCATION",
                converter = BackupLocation.Converter.class,
                description = "The backup's directory, or s3://BUCKET/PREFIX.")
        private BackupLocation location;

        @Mixin private BackupKeyOption keys;

        abstract BackupInfo read(BackupStorage storage, BackupProgress progress);

        abstract void print(BackupInfo info, Output output);

        @Override
        protected final ExitCode run(Output output) {
            BackupInfo info = keys.useWithProgress(location, options, this::read);
            return output.result(json(info), () -> print(info, output));
        }
    }

    @Command(
            name = "verify",
            description =
                    "Check that a backup will restore: its files, its bases and their contents. Needs no cluster.",
            footer =
                    "%nExit code 1: a file is missing, truncated or corrupt, has invalid contents, or needs another key.")
    static final class Verify extends OfflineCommand {
        @Override
        BackupInfo read(BackupStorage storage, BackupProgress progress) {
            return BackupFiles.verify(storage, progress);
        }

        @Override
        void print(BackupInfo info, Output output) {
            output.line("verified " + summary(info));
            reportOmittedKeys(info, output);
        }
    }

    @Command(
            name = "show",
            description = "Describe a backup without reading its data. Needs no cluster.")
    static final class Show extends OfflineCommand {
        @Override
        BackupInfo read(BackupStorage storage, BackupProgress progress) {
            return BackupFiles.describe(storage);
        }

        @Override
        void print(BackupInfo info, Output output) {
            output.line("backup     " + info.id());
            output.line("cluster    " + Long.toUnsignedString(info.clusterId()));
            output.line("created    " + info.created());
            output.line("timestamp  " + Long.toUnsignedString(info.timestamp()));
            output.line("base       " + info.base().orElse("none"));
            output.line("keys       %d raw, %d CAS".formatted(info.rawKeys(), info.casKeys()));
            if (info.omittedLeasedKeys() > 0) {
                output.line("omitted    " + omittedKeys(info));
            }
            for (BackupInfo.ExtensionKeySpace each : info.extensions()) {
                output.line(
                        "%-10s %s, %s"
                                .formatted(each.type(), each.name(), Table.size(each.dataBytes())));
            }
            output.line("data       " + Table.size(info.dataBytes()));
            output.line("files      " + Table.size(info.storedBytes()));
            output.line("users      " + info.users());
            output.line("roles      " + info.roles());
            output.line("replicas   " + info.replicas());
            info.protectedPrefixes().forEach(prefix -> output.line("protected  " + prefix));
        }
    }

    private static String summary(BackupInfo info) {
        String extensions =
                info.extensions().stream()
                        .map(each -> "%s key space \"%s\", ".formatted(each.type(), each.name()))
                        .collect(Collectors.joining());
        return "backup %s: %d raw and %d CAS keys, %s%s"
                .formatted(
                        info.id(),
                        info.rawKeys(),
                        info.casKeys(),
                        extensions,
                        Table.size(info.dataBytes()));
    }

    private static void reportOmittedKeys(BackupInfo info, Output output) {
        if (info.omittedLeasedKeys() > 0) {
            output.line("keys omitted: " + omittedKeys(info));
        }
    }

    /** A manifest does not name the release that wrote it. */
    private static String omittedKeys(BackupInfo info) {
        return info.omittedLeasedKeys()
                + " (those of locks and elections; a backup of ea00fd29 omits all keys with leases)";
    }
}
