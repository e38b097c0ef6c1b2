package io.flaredb.cli.command;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import io.flaredb.client.FlareDbOptions;
import java.nio.file.Path;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;

/**
 * The TLS options of client commands. Servers have options with the same names, and {@link #find}
 * resolves both kinds.
 */
@SuppressWarnings("UnusedVariable") // read through picocli's model
public final class TlsOptions {
    public static final String CA = "--tls-ca";
    public static final String CERT = "--tls-cert";
    public static final String KEY = "--tls-key";

    @Option(
            names = CA,
            paramLabel = "FILE",
            order = 110,
            description =
                    "Connect with TLS, and trust the CA certificates in this PEM file. Default: $FLAREDB_TLS_CA, or no TLS.")
    private @Nullable Path ca;

    @Option(
            names = CERT,
            paramLabel = "FILE",
            order = 111,
            description =
                    "Client certificate that identifies the user. Default: $FLAREDB_TLS_CERT.")
    private @Nullable Path certificate;

    @Option(
            names = KEY,
            paramLabel = "FILE",
            order = 112,
            description = "Private key of the client certificate. Default: $FLAREDB_TLS_KEY.")
    private @Nullable Path key;

    /**
     * Returns the client's settings with the TLS files of a command.
     *
     * @throws UsageException if the options are incomplete
     * @throws io.flaredb.client.InvalidRequestException if a file is unusable
     */
    static FlareDbOptions apply(CommandSpec command, FlareDbOptions options) {
        Path ca = find(command, CA);
        Path certificate = find(command, CERT);
        Path key = find(command, KEY);
        if (certificate == null && key == null) {
            return ca == null ? options : options.withTls(ca);
        }
        if (ca == null || certificate == null || key == null) {
            throw incomplete(command, "a client certificate");
        }
        return options.withTls(ca, certificate, key);
    }

    /**
     * Returns the value of one of the options from the command, its closest ancestor that has a
     * value, or the environment. Returns null if there is none.
     */
    public static @Nullable Path find(CommandSpec command, String name) {
        Path given = InheritedOptions.find(command, name, Path.class);
        if (given != null) {
            return given;
        }
        String variable = "FLAREDB" + name.substring(1).replace('-', '_').toUpperCase(Locale.ROOT);
        String value = CliEnvironment.of(command).variables().getOrDefault(variable, "");
        return value.isEmpty() ? null : Path.of(value);
    }

    /** Returns the error for a purpose that needs all three options, of which one is missing. */
    public static UsageException incomplete(CommandSpec command, String purpose) {
        String missing = find(command, CA) == null ? CA : find(command, CERT) == null ? CERT : KEY;
        return new UsageException(
                "%s is missing; %s requires %s, %s and %s"
                        .formatted(missing, purpose, CA, CERT, KEY));
    }
}
