package io.flaredb.cli.etcd;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.command.BulkCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFields;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.cli.output.StageProgressBar;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDb;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.migration.EtcdImporter;
import io.flaredb.etcd.migration.SnapshotFileSource;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Implements {@code flaredb etcd}. */
@Command(
        name = "etcd",
        description = "Migrate from etcd.",
        synopsisSubcommandLabel = "COMMAND",
        subcommands = EtcdCommand.Import.class)
public final class EtcdCommand extends CommandGroup {

    @Command(
            name = "import",
            description =
                    "Copy a running etcd or its snapshot file into a new key space, and verify the copy.",
            footer =
                    "%nLater writes to the source are not copied. The key space rejects requests until the import finishes; repeat an interrupted one. The timeout applies to each request; its default is 30s.")
    static final class Import extends BulkCommand {

        @Mixin private EtcdSourceOptions from;

        @Option(
                names = "--key-space",
                paramLabel = "NAME",
                description = "The key space to fill, as named in --etcd-addr. Default: default.")
        private String keySpace = EtcdServer.DEFAULT_NAME;

        @Option(
                names = "--lease-owner",
                paramLabel = "USER",
                description =
                        "The FlareDB user that may renew the imported leases. Default: only administrators and the key space's users.")
        private String leaseOwner = "";

        @Override
        protected ExitCode run(FlareDb db, Output output) {
            Namespace namespace;
            try {
                namespace = EtcdServer.namespaceOf(keySpace);
            } catch (IllegalArgumentException e) {
                throw new UsageException("--key-space: " + e.getMessage(), e);
            }
            EtcdImporter.Summary summary;
            try (SnapshotFileSource source = from.open(options.timeout(defaultTimeout()));
                    StageProgressBar bars = new StageProgressBar(options.environment())) {
                EtcdImporter.Progress progress =
                        (pass, keys, total) ->
                                bars.update(describe(pass), ProgressBar::ofKeys, keys, total);
                summary = EtcdImporter.run(source, db, namespace, leaseOwner, progress);
            }
            JsonFields json =
                    new JsonFields()
                            .add("key_space", namespace.name())
                            .addUnsigned("revision", summary.revision())
                            .add("keys", summary.keys())
                            .add("data_bytes", summary.dataBytes())
                            .add("leases", summary.leases())
                            .add("ended_leases", summary.endedLeases())
                            .add("users", summary.users())
                            .add("roles", summary.roles())
                            .add("auth_enabled", summary.isAuthEnabled());
            return output.result(json, () -> print(summary, namespace, output));
        }

        private static String describe(EtcdImporter.Pass pass) {
            return pass == EtcdImporter.Pass.COPY ? "copying the keys" : "verifying the copy";
        }

        private static void print(
                EtcdImporter.Summary summary, Namespace namespace, Output output) {
            output.line(
                    "imported and verified revision %d into the %s: %d keys, %s, %d leases, %d users, %d roles; authentication is %s"
                            .formatted(
                                    summary.revision(),
                                    namespace,
                                    summary.keys(),
                                    Table.size(summary.dataBytes()),
                                    summary.leases(),
                                    summary.users(),
                                    summary.roles(),
                                    summary.isAuthEnabled() ? "enabled" : "disabled"));
            if (summary.endedLeases() > 0) {
                output.line(
                        "leases that the source lacks, and whose keys expire now: "
                                + summary.endedLeases());
            }
        }
    }
}
