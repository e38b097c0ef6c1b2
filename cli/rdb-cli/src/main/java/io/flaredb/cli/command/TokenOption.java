package io.flaredb.cli.command;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDbOptions;
import io.grpc.InsecureChannelCredentials;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/**
 * Selects the token of a client command. No option takes the token itself, because other users can
 * read a command line.
 */
final class TokenOption {
    private static final String OPTION = "--token-file";
    private static final String FILE_VARIABLE = "FLAREDB_TOKEN_FILE";
    private static final String TOKEN_VARIABLE = "FLAREDB_TOKEN";

    @Option(
            names = OPTION,
            paramLabel = "FILE",
            order = 113,
            description =
                    "File with a token that identifies the user; requires --tls-ca. Default:"
                            + " $FLAREDB_TOKEN_FILE, or the token in $FLAREDB_TOKEN.")
    @SuppressWarnings("UnusedVariable") // read by InheritedOptions
    private @Nullable Path file;

    /**
     * Returns the client's settings with the token of a command, if it has one. A certificate on
     * the command line overrides a token in the environment.
     *
     * @throws UsageException if there is a token but no TLS
     * @throws io.flaredb.client.InvalidRequestException if the token is unusable
     */
    static FlareDbOptions apply(CommandSpec command, FlareDbOptions options) {
        Path given = InheritedOptions.find(command, OPTION, Path.class);
        if (given != null) {
            return withFile(requireTls(OPTION, options), given);
        }
        if (InheritedOptions.find(command, TlsOptions.CERT, Path.class) != null) {
            return options;
        }
        Map<String, String> variables = CliEnvironment.of(command).variables();
        String path = variables.getOrDefault(FILE_VARIABLE, "");
        if (!path.isEmpty()) {
            return withFile(requireTls(FILE_VARIABLE, options), Path.of(path));
        }
        String token = variables.getOrDefault(TOKEN_VARIABLE, "");
        return token.isEmpty() ? options : requireTls(TOKEN_VARIABLE, options).withToken(token);
    }

    /** A pipe, such as that of a shell's process substitution, can be read only once. */
    private static FlareDbOptions withFile(FlareDbOptions options, Path file) {
        FlareDbOptions reloading = options.withTokenFile(file);
        return Files.isRegularFile(file)
                ? reloading
                : options.withToken(Objects.requireNonNull(reloading.token()).get());
    }

    private static FlareDbOptions requireTls(String source, FlareDbOptions options) {
        if (options.credentials() instanceof InsecureChannelCredentials) {
            throw new UsageException(
                    "%s requires %s, because a token is never sent without TLS"
                            .formatted(source, TlsOptions.CA));
        }
        return options;
    }
}
