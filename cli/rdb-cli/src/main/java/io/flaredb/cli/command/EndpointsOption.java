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

/** The {@code --endpoints} option: the addresses through which a command finds its cluster. */
public final class EndpointsOption {
    private static final String VARIABLE = "FLAREDB_ENDPOINTS";

    public static final String DEFAULT = "127.0.0.1:2379";

    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = "--endpoints",
            paramLabel = "HOST:PORT,...",
            order = 100,
            description =
                    "Addresses of nodes or placement drivers (PDs), separated by commas."
                            + " Default: $FLAREDB_ENDPOINTS or "
                            + DEFAULT
                            + ".")
    private @Nullable String endpoints;

    /**
     * Returns the addresses from the option, the environment or the default, in that order.
     *
     * @throws UsageException if an address is invalid, or the variable is misnamed
     */
    public List<HostAndPort> endpoints() {
        Map<String, String> environment = CliEnvironment.of(mixee).variables();
        String variable = environment.getOrDefault(VARIABLE, "");
        // Other unknown variables are ignored. Ignoring this one would select another cluster.
        if (variable.isEmpty() && !environment.getOrDefault("FLAREDB_PD", "").isEmpty()) {
            throw new UsageException("FLAREDB_PD is not supported; rename it to " + VARIABLE);
        }
        for (CommandSpec level = mixee; level != null; level = level.parent()) {
            for (CommandSpec mixin : level.mixins().values()) {
                if (mixin.userObject() instanceof EndpointsOption option
                        && option.endpoints != null) {
                    return parse("--endpoints", option.endpoints);
                }
            }
        }
        return variable.isEmpty() ? List.of(HostAndPort.parse(DEFAULT)) : parse(VARIABLE, variable);
    }

    /** Returns the {@link #endpoints} separated by commas. */
    public String text() {
        return endpoints().stream().map(HostAndPort::toString).collect(Collectors.joining(","));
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
