package io.flaredb.cli.export;

import com.google.common.io.CountingInputStream;
import io.flaredb.cli.command.BulkCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.client.FlareDb;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code flaredb import}: writes the keys of a JSON stream. */
@Command(
        name = "import",
        description = "Write keys from JSON Lines, as printed by export, or from a JSON array.",
        footer = {
            "%nExisting keys are overwritten, and CAS keys get new versions. The import is not",
                    "atomic: whatever the exit code, an error says which lines were imported.",
            "%nExample line:",
                    "  {\"space\":\"cas\",\"key\":\"a\",\"value\":\"1\",\"ttl_ms\":60000}"
        })
public final class ImportCommand extends BulkCommand {
    @Parameters(
            paramLabel = "FILE",
            arity = "0..1",
            description = "The file to read. Default: stdin, also written as -.")
    private String file = "-";

    @Override
    protected ExitCode run(FlareDb db, Output output) {
        long entries =
                file.equals("-")
                        ? importAll(db, options.environment().in(), ProgressBar.UNKNOWN_TOTAL)
                        : importFile(db);
        return output.result(Map.of("imported", entries), "entries imported: " + entries);
    }

    private long importFile(FlareDb db) {
        try (InputStream in = new FileInputStream(file)) {
            Path path = Path.of(file);
            if (!Files.isRegularFile(path)) {
                return importAll(db, in, ProgressBar.UNKNOWN_TOTAL);
            }
            long sizeBytes = Files.size(path);
            db.cluster().preSplit(sizeBytes, () -> KeySampler.sample(path));
            return importAll(db, in, sizeBytes);
        } catch (IOException e) {
            throw new CommandException(ExitCode.FAILED, "cannot read " + e.getMessage());
        }
    }

    private long importAll(FlareDb db, InputStream in, long totalBytes) {
        CountingInputStream counted = new CountingInputStream(in);
        EntryReader reader = new EntryReader(counted);
        ImportPipeline pipeline = new ImportPipeline(db, reader::countsLines);
        try (ProgressBar bar = ProgressBar.ofBytes(options.environment())) {
            for (ExportEntry entry = reader.next(); entry != null; entry = reader.next()) {
                pipeline.add(entry, reader.lastLine());
                bar.update(counted.getCount(), totalBytes);
            }
            return pipeline.finish();
        } catch (IllegalArgumentException e) {
            pipeline.finish();
            throw new CommandException(
                    ExitCode.FAILED, "%s (%s)".formatted(e.getMessage(), pipeline.progress()));
        }
    }
}
