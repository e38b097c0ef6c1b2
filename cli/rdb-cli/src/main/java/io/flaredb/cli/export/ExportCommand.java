package io.flaredb.cli.export;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.cli.command.ClientCommand;
import io.flaredb.cli.kv.RangeOptions;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.cli.output.StdoutWriter;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import java.io.BufferedOutputStream;
import java.io.FileOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code flaredb export}: prints the keys of a snapshot as JSON Lines. */
@Command(
        name = "export",
        description = "Print raw and CAS keys from one snapshot as JSON Lines.",
        footer = {
            "%nWithout a range, all raw and CAS keys are exported, except those of locks and elections.",
            "A key with a lease gets the lease's remaining time as its TTL.",
            "etcd key spaces are omitted; use 'etcdctl snapshot save' or 'flaredb backup'.",
            "%nExample: copy a prefix to another cluster",
            "  flaredb export --prefix app/ | flaredb import --endpoints other:2379"
        })
public final class ExportCommand extends ClientCommand {
    private static final long RENEWAL_SECONDS = Snapshot.DEFAULT_LIFETIME.toSeconds() / 10;

    @Parameters(
            paramLabel = "FILE",
            arity = "0..1",
            description =
                    "The file to create; it must not exist. Default: stdout, also written as -.")
    private String file = "-";

    @Mixin private RangeOptions rangeOptions;

    private long exported;
    private long skipped;

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        KeyRange range = rangeOptions.toRange(options);
        List<String> keySpaces =
                Namespace.namesAt(
                        db.cluster().regions().stream().map(each -> each.range().startInclusive()));
        try {
            if (file.equals("-")) {
                export(db, range, new CheckedStdout(options.environment().out()));
            } else {
                exportToFile(db, range, Path.of(file));
                output.result(Map.of("exported", exported), "entries exported: " + exported);
            }
        } catch (SnapshotLostException e) {
            throw new CommandException(
                    ExitCode.FAILED, "the export is incomplete: " + e.getMessage());
        } catch (IOException e) {
            throw new CommandException(ExitCode.FAILED, "cannot write " + file + ": " + e);
        }
        if (skipped > 0) {
            output.diagnostic("keys of locks and elections omitted: " + skipped);
        }
        if (!keySpaces.isEmpty()) {
            output.diagnostic(
                    "etcd key spaces omitted: %s; use 'etcdctl snapshot save' or 'flaredb backup create'"
                            .formatted(String.join(", ", keySpaces)));
        }
        return ExitCode.OK;
    }

    /** The file gets its name last, so that an interrupted export does not look complete. */
    private void exportToFile(FlareDb db, KeyRange range, Path target) throws IOException {
        if (Files.exists(target)) {
            throw new CommandException(
                    ExitCode.USAGE, target + " already exists; delete it or choose another name");
        }
        Path directory = target.toAbsolutePath().getParent();
        if (directory == null || !Files.isDirectory(directory)) {
            throw new CommandException(
                    ExitCode.USAGE, "the directory " + directory + " does not exist");
        }
        Path partial = Files.createTempFile(directory, "export-", ".partial");
        partial.toFile().deleteOnExit(); // for Ctrl-C
        try (FileOutputStream out = new FileOutputStream(partial.toFile())) {
            export(db, range, out);
            out.getFD().sync();
            Files.move(partial, target);
        } finally {
            Files.deleteIfExists(partial);
        }
    }

    private void export(FlareDb db, KeyRange range, OutputStream destination) throws IOException {
        if (range.isEmpty()) {
            return;
        }
        OutputStream out = new BufferedOutputStream(destination, 64 * 1024);
        exportFromSnapshot(db, range, range, out);
        out.flush();
    }

    /** A lease can be in any region, so a range with leased keys needs a snapshot of all keys. */
    private void exportFromSnapshot(FlareDb db, KeyRange scope, KeyRange range, OutputStream out)
            throws IOException {
        try (Snapshot snapshot = db.snapshot(scope);
                ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor()) {
            // A slow consumer blocks this thread. If all renewals fail, the next read reports it.
            timer.scheduleWithFixedDelay(
                    snapshot::renewAsync, RENEWAL_SECONDS, RENEWAL_SECONDS, TimeUnit.SECONDS);
            if (scope.equals(KeyRange.ALL) || !needsLeases(snapshot, range)) {
                writeEntries(snapshot, range, out);
                return;
            }
        }
        exportFromSnapshot(db, KeyRange.ALL, range, out);
    }

    private static boolean needsLeases(Snapshot snapshot, KeyRange range) {
        for (VersionedEntry entry : snapshot.scan(range, ScanOptions.DEFAULT.withKeysOnly(true))) {
            if (entry.lease().filter(lease -> !lease.isOfLock()).isPresent()) {
                return true;
            }
        }
        return false;
    }

    private void writeEntries(Snapshot snapshot, KeyRange range, OutputStream out)
            throws IOException {
        try (ProgressBar bar = ProgressBar.ofKeys(options.environment())) {
            // The bar would garble entries that are printed to the same terminal.
            boolean showsBar =
                    bar.isOnTerminal() && !(file.equals("-") && ProgressBar.isStdoutTerminal());
            long total = showsBar ? snapshot.raw().count(range) + snapshot.count(range) : 0;
            Runnable progress = showsBar ? () -> bar.update(exported + skipped, total) : () -> {};
            for (KeyValue entry : snapshot.raw().scan(range)) {
                write(new ExportEntry(false, entry.key(), entry.value(), Optional.empty()), out);
                progress.run();
            }
            for (VersionedEntry entry : snapshot.scanWithLeaseTtls(range)) {
                if (entry.lease().filter(LeaseId::isOfLock).isPresent()) {
                    skipped++;
                } else {
                    write(new ExportEntry(true, entry.key(), entry.value(), entry.ttl()), out);
                }
                progress.run();
            }
        }
    }

    private void write(ExportEntry entry, OutputStream out) throws IOException {
        out.write((entry.toJson() + '\n').getBytes(UTF_8));
        exported++;
    }

    /** Ends the export at the first failed write, which a print stream would ignore. */
    private static final class CheckedStdout extends FilterOutputStream {
        private final StdoutWriter stdout;

        CheckedStdout(StdoutWriter stdout) {
            super(stdout);
            this.stdout = stdout;
        }

        @Override
        public void write(byte[] bytes, int offset, int length) {
            stdout.write(bytes, offset, length);
            stdout.finish();
        }
    }
}
