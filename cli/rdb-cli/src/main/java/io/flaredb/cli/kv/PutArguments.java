package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.command.HelpTexts;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The key and value of a put command. The value comes from an argument, a file or stdin. */
final class PutArguments {
    private static final String STDIN = "-";

    @Parameters(index = "0", paramLabel = "KEY", description = HelpTexts.KEY)
    private String key;

    @Parameters(
            index = "1",
            arity = "0..1",
            paramLabel = "VALUE",
            description = "The value; may be empty.")
    private @Nullable String argument;

    @Option(
            names = "--value-file",
            paramLabel = "FILE",
            description = "Read the value from FILE as raw bytes; - reads stdin.")
    private @Nullable Path file;

    Bytes key(ClientOptions options) {
        return options.decode("KEY", key);
    }

    Bytes value(ClientOptions options) {
        Path source = file;
        if ((argument == null) == (source == null)) {
            throw new UsageException("specify exactly one of VALUE and --value-file");
        }
        return source == null
                ? options.decode("VALUE", Objects.requireNonNull(argument))
                : readAll(source, options.environment());
    }

    private Bytes readAll(Path source, CliEnvironment environment) {
        byte[] bytes;
        try (InputStream in =
                source.toString().equals(STDIN) ? environment.in() : Files.newInputStream(source)) {
            bytes = in.readNBytes(SizeLimits.MAX_VALUE_BYTES + 1);
        } catch (IOException e) {
            throw new CommandException(
                    ExitCode.FAILED, "cannot read " + source + ": " + Diagnostics.reason(e));
        }
        if (bytes.length > SizeLimits.MAX_VALUE_BYTES) {
            throw new UsageException(
                    "the value in %s exceeds the maximum of %d bytes"
                            .formatted(source, SizeLimits.MAX_VALUE_BYTES));
        }
        return Bytes.wrap(bytes);
    }
}
