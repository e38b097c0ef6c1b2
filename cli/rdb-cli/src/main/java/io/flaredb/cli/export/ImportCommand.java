package io.flaredb.cli.export;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.command.BulkCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.client.FlareDb;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code flaredb import}: writes the keys of a JSON Lines stream. */
@Command(
        name = "import",
        description = "Write keys from JSON Lines, as printed by export.",
        footer = {
            "%nExisting keys are overwritten, and CAS keys get new versions. The import is not",
                    "atomic: whatever the exit code, an error says which lines were imported.",
            "%nExample line:",
                    "  {\"space\":\"cas\",\"key\":\"a\",\"value\":\"1\",\"ttl_ms\":60000}"
        })
public final class ImportCommand extends BulkCommand {
    private static final int SAMPLES = 1_024;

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
            db.cluster().preSplit(sizeBytes, () -> sampleKeys(path));
            return importAll(db, in, sizeBytes);
        } catch (IOException e) {
            throw new CommandException(ExitCode.FAILED, "cannot read " + e.getMessage());
        }
    }

    /**
     * Reads the keys of lines at equal distances. Returns none after an error, which the import
     * then reports.
     */
    private static List<Bytes> sampleKeys(Path path) {
        List<Bytes> keys = new ArrayList<>();
        try (FileChannel channel = FileChannel.open(path)) {
            for (int i = 0; i < SAMPLES; i++) {
                channel.position(channel.size() / SAMPLES * i);
                BoundedLineReader lines = new BoundedLineReader(Channels.newInputStream(channel));
                if (i > 0) {
                    lines.next(); // incomplete
                }
                byte[] line = lines.next();
                if (line != null) {
                    keys.add(ExportEntry.parse(line).key());
                }
            }
            return List.copyOf(keys);
        } catch (IOException | IllegalArgumentException e) {
            return List.of();
        }
    }

    private long importAll(FlareDb db, InputStream in, long totalBytes) {
        BoundedLineReader lines = new BoundedLineReader(in);
        ImportPipeline pipeline = new ImportPipeline(db);
        try (ProgressBar bar = ProgressBar.ofBytes(options.environment())) {
            for (byte[] line = lines.next(); line != null; line = lines.next()) {
                pipeline.add(ExportEntry.parse(line), lines.lineNumber());
                bar.update(lines.bytesRead(), totalBytes);
            }
            return pipeline.finish();
        } catch (IOException | IllegalArgumentException e) {
            pipeline.finish();
            throw new CommandException(
                    ExitCode.FAILED,
                    "line %d: %s (%s)"
                            .formatted(lines.lineNumber(), e.getMessage(), pipeline.progress()));
        }
    }
}
