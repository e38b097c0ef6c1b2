package io.flaredb.cli.command;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.OutputFormat;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * The options shared by all client commands. They may appear before or after the subcommand; see
 * {@link InheritedOptions}.
 */
@SuppressWarnings("UnusedVariable") // read through picocli's model
public final class ClientOptions {
    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = "--endpoints-only",
            order = 100,
            description = "Connect only to the endpoints, and reach the other nodes through them.")
    private @Nullable Boolean endpointsOnly;

    @Option(
            names = "--timeout",
            paramLabel = "DURATION",
            order = 101,
            description =
                    "Timeout for each request (a scan sends one per page), from 1ms to 1440m."
                            + " Units: ms, s, m, h. Default: 5s; longer for import and backups, for store compact and for region add-peer,"
                            + " remove-peer and check-consistency.")
    private @Nullable Duration timeout;

    @Option(
            names = {"-o", "--output"},
            paramLabel = "FORMAT",
            order = 102,
            converter = Converters.OutputFormats.class,
            completionCandidates = Converters.OutputFormats.class,
            description =
                    "Output format: text (one value or entry per line) or json (one object)."
                            + " Default: text.")
    private @Nullable OutputFormat output;

    @Option(
            names = "--encoding",
            paramLabel = "ENCODING",
            order = 103,
            converter = Converters.Encodings.class,
            completionCandidates = Converters.Encodings.class,
            description =
                    "Encoding of keys and values in arguments and output: utf8, hex or base64."
                            + " Default: utf8.")
    private @Nullable Encoding encoding;

    @Mixin private TlsOptions tls;

    @Mixin private TokenOption token;

    private @Nullable FlareDbOptions authenticated; // cached, because a token may come from a pipe

    /**
     * Returns the client's default settings with the TLS files of this command, and without its
     * token.
     *
     * @throws UsageException if the options are incomplete
     */
    public FlareDbOptions connection() {
        return TlsOptions.apply(mixee, FlareDbOptions.defaults())
                .withEndpointsOnly(inherited("--endpoints-only", Boolean.class, false));
    }

    /** Creates a client that connects lazily: the first request reports an unreachable cluster. */
    public FlareDb connect(String endpoints, Duration timeout, Executor executor) {
        if (authenticated == null) {
            authenticated = TokenOption.apply(mixee, connection());
        }
        return FlareDb.connect(
                endpoints, authenticated.withTimeout(timeout).withExecutor(executor));
    }

    /** Returns the value of {@code --timeout}, or the default if it is not given. */
    public Duration timeout(Duration defaultValue) {
        return inherited("--timeout", Duration.class, defaultValue);
    }

    /** Returns a writer for the command's result. */
    public Output output() {
        return new Output(environment(), outputFormat(mixee), encoding());
    }

    /**
     * Returns the value of {@code --output} for a command, which may inherit it from its parents.
     */
    public static OutputFormat outputFormat(CommandSpec command) {
        OutputFormat format = InheritedOptions.find(command, "--output", OutputFormat.class);
        return format == null ? OutputFormat.TEXT : format;
    }

    /**
     * Decodes a key or value from the command line.
     *
     * @param label the argument's name in the help text
     * @throws UsageException if the text is not valid in the selected encoding
     */
    public Bytes decode(String label, String text) {
        try {
            return encoding().decode(text);
        } catch (IllegalArgumentException e) {
            throw new UsageException(label + " " + e.getMessage(), e);
        }
    }

    public CliEnvironment environment() {
        return CliEnvironment.of(mixee);
    }

    private Encoding encoding() {
        return inherited("--encoding", Encoding.class, Encoding.UTF8);
    }

    private <T> T inherited(String name, Class<T> type, T defaultValue) {
        return Objects.requireNonNullElse(InheritedOptions.find(mixee, name, type), defaultValue);
    }
}
