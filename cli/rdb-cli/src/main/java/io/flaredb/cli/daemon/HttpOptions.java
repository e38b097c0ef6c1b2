package io.flaredb.cli.daemon;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.monitor.MonitoringServer;
import io.flaredb.rpc.CannotListenException;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;

/** The options for the HTTP port of every server command. */
public final class HttpOptions {
    /** The value that disables the HTTP port and the collection of metrics. */
    public static final String OFF = "off";

    private static final HostAndPort DEFAULT = new HostAndPort("127.0.0.1", 20_180);
    private static final int DEFAULT_PORT_ATTEMPTS = 100;
    private static final int MAX_PORT = 65_535;
    private static final String OFFSET_OPTION = "--default-http-port-offset";

    @Option(
            names = "--http-addr",
            paramLabel = "HOST:PORT",
            order = 97,
            converter = AddressOrOff.class,
            description =
                    "Listen address for the web console, /metrics, /livez and /readyz; port 0 selects a free port. 'off' disables the port and the metrics. Default: 127.0.0.1:20180, or the next free port.")
    private @Nullable String given;

    @Option(
            names = "--console-hosts",
            paramLabel = "HOST",
            split = ",",
            order = 97,
            converter = ConsoleHost.class,
            description =
                    "Additional host names or IP addresses, without ports, at which browsers may open the web console. The server's own addresses and localhost are always accepted. Default: none.")
    private List<String> consoleHosts = new ArrayList<>();

    @Option(
            names = "--no-console",
            order = 97,
            description = "Do not serve the web console on the HTTP port.")
    private boolean noConsole;

    @Option(
            names = OFFSET_OPTION,
            hidden = true,
            description = "Added to the default HTTP port. Used by flaredb dev.")
    private int defaultPortOffset;

    /** Returns the address to listen on, or null if the port is disabled. */
    public @Nullable HostAndPort address() {
        if (given == null) {
            return DEFAULT.withPort(DEFAULT.port() + defaultPortOffset);
        }
        return given.equals(OFF) ? null : HostAndPort.parse(given);
    }

    /**
     * Starts the HTTP server, or returns null if the port is disabled.
     *
     * @param servers the addresses of the gRPC servers of this process
     * @throws CommandException if the address cannot be bound
     */
    public @Nullable MonitoringServer start(
            ServerEnvironment environment, List<ServerAddress> servers) {
        HostAndPort address = address();
        if (address == null) {
            return null;
        }
        Set<String> hosts = new HashSet<>(consoleHosts);
        hosts.add(address.host());
        servers.forEach(server -> hosts.add(server.advertised().host()));
        try {
            return new MonitoringServer(
                    address,
                    given == null ? DEFAULT_PORT_ATTEMPTS : 1,
                    environment,
                    noConsole ? null : hosts);
        } catch (CannotListenException e) {
            throw new CommandException(
                    ExitCode.FAILED, e.getMessage() + "; choose another --http-addr");
        }
    }

    /**
     * Returns the argument for one of several child processes, which use consecutive ports.
     *
     * @param index starts at 0
     * @throws UsageException if the port would exceed the highest port
     */
    public String argument(int index) {
        HostAndPort first = address();
        if (given == null) {
            return OFFSET_OPTION + "=" + index;
        }
        if (first == null || first.port() == 0) {
            return "--http-addr=" + given;
        }
        if (first.port() + index > MAX_PORT) {
            throw new UsageException(
                    "--http-addr %s leaves no port for node %d; the highest port is %d"
                            .formatted(first, index + 1, MAX_PORT));
        }
        return "--http-addr=" + first.withPort(first.port() + index);
    }

    /**
     * Returns the URL of the console, unless it is disabled.
     *
     * @param bound the address of the HTTP port, or {@link #OFF}
     */
    public Optional<String> consoleUrl(String bound, boolean tls) {
        return noConsole || bound.equals(OFF)
                ? Optional.empty()
                : Optional.of(
                        (tls ? "https://" : "http://")
                                + ServerAddress.of(HostAndPort.parse(bound)).local()
                                + "/");
    }

    static final class ConsoleHost implements ITypeConverter<String> {
        @Override
        public String convert(String text) {
            return Converters.parse(text, host -> new HostAndPort(host, 0)).host();
        }
    }

    static final class AddressOrOff implements ITypeConverter<String> {
        @Override
        public String convert(String text) {
            return text.equals(OFF) ? OFF : Converters.parse(text, HostAndPort::parse).toString();
        }
    }
}
