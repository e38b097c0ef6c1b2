package io.flaredb.cli.node;

import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.command.Converters;
import io.flaredb.cli.command.PdOption;
import io.flaredb.cli.daemon.InitialRegionsOption;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.Uint64;
import io.flaredb.server.InitialRegions;
import java.time.Duration;
import java.util.concurrent.Callable;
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
                "%nReturns when the cluster can serve writes. It waits up to --timeout (default: 30s) for the nodes to start, and as long again for the cluster.",
        sortOptions = false,
        sortSynopsis = false,
        optionListHeading = "%nOptions:%n")
public final class InitCommand implements Callable<Integer> {
    /** The default number of replicas of a region, and of PD members. */
    public static final int DEFAULT_REPLICAS = 3;

    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);

    record InitJson(Uint64 clusterId, int regions, int replicas) {}

    @Option(
            names = "--replicas",
            paramLabel = "N",
            defaultValue = "" + DEFAULT_REPLICAS,
            converter = ReplicaCount.class,
            description = "Number of replicas per region, from 1 to 7. Default: 3.")
    private int replicas;

    @Option(
            names = "--pd-members",
            paramLabel = "N",
            defaultValue = "" + DEFAULT_REPLICAS,
            converter = MemberCount.class,
            description =
                    "Number of nodes that run a member of the placement driver: 1, 3 or 5. Default: 3.")
    private int pdMembers;

    @Mixin private InitialRegionsOption initialRegions;
    @Mixin private ClientOptions options;
    @Mixin private PdOption pd;

    @Override
    public Integer call() {
        Output output = options.output();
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
        if (output.isJson()) {
            output.json(new InitJson(clusterId, regions, replicas));
        } else {
            output.line(
                    "initialized cluster %s: %d region%s with %d replica%s"
                            .formatted(
                                    Long.toUnsignedString(clusterId.value()),
                                    regions,
                                    regions == 1 ? "" : "s",
                                    replicas,
                                    replicas == 1 ? "" : "s"));
        }
        output.finish();
        return ExitCode.OK.number();
    }

    static final class ReplicaCount extends Converters.Count {
        ReplicaCount() {
            super(7);
        }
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
