package io.flaredb.cli.command;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.rpc.HostAndPort;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** The {@code --pd} option: the address of the placement driver (PD). */
public final class PdOption {
    /** The environment variable that applies when the option is not given. */
    static final String VARIABLE = "FLAREDB_PD";

    public static final String DEFAULT = "127.0.0.1:2379";

    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = "--pd",
            paramLabel = "HOST:PORT",
            order = 100,
            description =
                    "Address of the placement driver (PD). Default: $"
                            + VARIABLE
                            + ", or "
                            + DEFAULT
                            + ".")
    private @Nullable String option;

    /**
     * Returns the address from the option, the environment or the default, in that order.
     *
     * @throws ParameterException if the address is invalid
     */
    public HostAndPort address() {
        String given = InheritedOptions.find(mixee, PdOption.class, pd -> pd.option);
        if (given != null) {
            return parse("--pd", given);
        }
        String variable = CliEnvironment.of(mixee).variables().getOrDefault(VARIABLE, "");
        return variable.isEmpty() ? HostAndPort.parse(DEFAULT) : parse(VARIABLE, variable);
    }

    private HostAndPort parse(String source, String text) {
        try {
            return HostAndPort.parseReachable(text);
        } catch (IllegalArgumentException e) {
            throw new ParameterException(
                    mixee.commandLine(), "invalid value for " + source + ": " + e.getMessage(), e);
        }
    }
}
