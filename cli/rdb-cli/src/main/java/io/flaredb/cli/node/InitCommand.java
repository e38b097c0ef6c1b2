package io.flaredb.cli.node;

import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.command.OutputCommand;
import io.flaredb.cli.daemon.InitialRegionsOption;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.server.InitialRegions;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** Implements {@code flaredb init}, which creates a cluster from new nodes. */
@Command(
        name = "init",
        description = "Create a cluster from new nodes. Run it once, against any of them.",
        footer =
                "%nReturns when the cluster can serve writes. It waits up to --timeout (default: 30s) for the nodes to start, and as long again for the cluster.")
public final class InitCommand extends OutputCommand {
    /** The default number of replicas of a region, and of PD members. */
    public static final int DEFAULT_REPLICAS = 3;

    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);

    record InitJson(Uint64 clusterId, int regions, int replicas) {}

    @AtMost(7)
    @Option(
            names = "--replicas",
            description = "Number of replicas per region, from 1 to 7. Default: 3.")
    private int replicas = DEFAULT_REPLICAS;

    @Option(
            names = "--pd-members",
            paramLabel = "N",
            converter = MemberCount.class,
            description =
                    "Number of nodes that run a member of the placement driver: 1, 3 or 5. Default: 3.")
    private int pdMembers = DEFAULT_REPLICAS;

    @Mixin private InitialRegionsOption initialRegions;

    @Mixin private EndpointsOption pd;

    @Override
    protected ExitCode run(Output output) {
        InitClient client =
                new InitClient(
                        pd.endpoints(),
                        options.connection(),
                        options.timeout(DEFAULT_TIMEOUT),
                        output::diagnostic);
        Uint64 clusterId =
                new Uint64(
                        client.init(
                                new InitialRegions(replicas, initialRegions.splitKeys()),
                                pdMembers));
        int regions = initialRegions.splitKeys().size() + 1;
        return output.result(
                new InitJson(clusterId, regions, replicas),
                "initialized cluster %s: %d region%s with %d replica%s"
                        .formatted(
                                clusterId,
                                regions,
                                regions == 1 ? "" : "s",
                                replicas,
                                replicas == 1 ? "" : "s"));
    }

    static final class MemberCount implements ITypeConverter<Integer> {
        @Override
        public Integer convert(String text) {
            if (!text.matches("[135]")) {
                throw new TypeConversionException("'" + text + "' is not 1, 3 or 5");
            }
            return Integer.valueOf(text);
        }
    }
}
