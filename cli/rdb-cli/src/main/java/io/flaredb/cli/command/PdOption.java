package io.flaredb.cli.command;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdLocator;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * The {@code --endpoints} option and its alias {@code --pd}: the addresses through which a command
 * finds the placement driver (PD).
 */
public final class PdOption {
    /** The environment variables that apply when the option is not given, by priority. */
    private static final List<String> VARIABLES = List.of("FLAREDB_ENDPOINTS", "FLAREDB_PD");

    public static final String DEFAULT = "127.0.0.1:2379";

    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = "--endpoints",
            paramLabel = "HOST:PORT,...",
            order = 100,
            description =
                    "Addresses of nodes or placement drivers (PDs), separated by commas. Alias:"
                            + " --pd. Default: $FLAREDB_ENDPOINTS, $FLAREDB_PD, or "
                            + DEFAULT
                            + ".")
    private @Nullable String endpoints;

    @Option(names = "--pd", paramLabel = "HOST:PORT,...", hidden = true)
    private @Nullable String alias;

    /**
     * Returns the addresses from the option, the environment or the default, in that order.
     *
     * @throws UsageException if an address is invalid
     */
    public List<HostAndPort> endpoints() {
        for (CommandSpec level = mixee; level != null; level = level.parent()) {
            for (CommandSpec mixin : level.mixins().values()) {
                List<HostAndPort> given =
                        mixin.userObject() instanceof PdOption option ? option.given() : null;
                if (given != null) {
                    return given;
                }
            }
        }
        Map<String, String> environment = CliEnvironment.of(mixee).variables();
        for (String variable : VARIABLES) {
            String value = environment.getOrDefault(variable, "");
            if (!value.isEmpty()) {
                return parse(variable, value);
            }
        }
        return List.of(HostAndPort.parse(DEFAULT));
    }

    /** Returns the {@link #endpoints} separated by commas. */
    public String text() {
        return endpoints().stream().map(HostAndPort::toString).collect(Collectors.joining(","));
    }

    private @Nullable List<HostAndPort> given() {
        if (endpoints != null && alias != null) {
            throw new UsageException("--pd is an alias of --endpoints; give only one of them");
        }
        if (endpoints != null) {
            return parse("--endpoints", endpoints);
        }
        return alias == null ? null : parse("--pd", alias);
    }

    /** Parses a list of addresses. The source is the option or variable, for the error message. */
    public static List<HostAndPort> parse(String source, String text) {
        try {
            return PdLocator.split(text).stream().map(HostAndPort::parseReachable).toList();
        } catch (IllegalArgumentException e) {
            throw new UsageException("invalid value for " + source + ": " + e.getMessage(), e);
        }
    }
}
