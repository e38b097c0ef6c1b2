package io.flaredb.cli.etcd;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.command.BulkCommand;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.cli.output.Table;
import io.flaredb.cli.output.Uint64;
import io.flaredb.client.FlareDb;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.migration.EtcdImporter;
import io.flaredb.etcd.migration.SnapshotFileSource;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code flaredb etcd}. */
@Command(
        name = "etcd",
        description = "Migrate from etcd.",
        synopsisSubcommandLabel = "COMMAND",
        subcommands = EtcdCommand.Import.class)
public final class EtcdCommand extends CommandGroup {
    record ImportJson(
            String keySpace,
            Uint64 revision,
            long keys,
            long dataBytes,
            long leases,
            long endedLeases,
            int users,
            int roles,
            boolean authEnabled) {}

    @Command(
            name = "import",
            description =
                    "Copy a running etcd or its snapshot file into a new key space, and verify the copy.",
            footer =
                    "%nLater writes to the source are not copied. The key space rejects requests until the import finishes; repeat an interrupted one. The timeout applies to each request; its default is 30s.")
    static final class Import extends BulkCommand {
        @Spec private CommandSpec spec;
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
                throw new ParameterException(
                        spec.commandLine(), "--key-space: " + e.getMessage(), e);
            }
            EtcdImporter.Summary summary;
            try (SnapshotFileSource source = from.open(options.timeout(defaultTimeout()));
                    PassBars bars = new PassBars(options.environment())) {
                summary = EtcdImporter.run(source, db, namespace, leaseOwner, bars);
            }
            print(summary, namespace, output);
            return ExitCode.OK;
        }

        private static void print(
                EtcdImporter.Summary summary, Namespace namespace, Output output) {
            if (output.isJson()) {
                output.json(
                        new ImportJson(
                                namespace.name(),
                                new Uint64(summary.revision()),
                                summary.keys(),
                                summary.dataBytes(),
                                summary.leases(),
                                summary.endedLeases(),
                                summary.users(),
                                summary.roles(),
                                summary.isAuthEnabled()));
                return;
            }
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

    /** Draws one progress bar for each pass, if stderr is a terminal. */
    private static final class PassBars implements EtcdImporter.Progress, AutoCloseable {
        private final CliEnvironment environment;
        private ProgressBar bar;
        private EtcdImporter.Pass current = EtcdImporter.Pass.COPY;

        PassBars(CliEnvironment environment) {
            this.environment = environment;
            this.bar = ProgressBar.ofKeys(environment);
        }

        @Override
        public void onProgress(EtcdImporter.Pass pass, long keys, long totalKeys) {
            if (pass != current) {
                bar.close();
                bar = ProgressBar.ofKeys(environment);
                current = pass;
            }
            if (bar.isOnTerminal()) {
                bar.update(
                        keys,
                        totalKeys,
                        pass == EtcdImporter.Pass.COPY ? "copying the keys" : "verifying the copy");
            }
        }

        @Override
        public void close() {
            bar.close();
        }
    }
}
