package io.flaredb.cli.daemon;

import com.google.common.collect.Streams;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.Between;
import io.flaredb.cli.command.EndpointsOption;
import io.flaredb.cli.config.Configuration;
import io.flaredb.cli.logging.LogOptions;
import io.flaredb.cli.logging.ServerLog;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import io.flaredb.cli.tls.SecurityOptions;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.node.DescriptorBudget;
import io.flaredb.node.monitor.MonitoringServer;
import io.flaredb.node.tls.CertificateMonitor;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.connection.ConnectionLimits;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** Base class for commands that run servers until they are stopped. */
@Command(
        sortOptions = false,
        sortSynopsis = false,
        optionListHeading = "%nOptions:%n",
        footer =
                "%nPrints a line containing 'ready:' once it is ready to serve. Ctrl-C, SIGTERM and"
                        + " SIGHUP start a graceful shutdown: accepted requests complete, and the exit"
                        + " code is 0.")
public abstract class DaemonCommand implements Callable<Integer> {
    private static final Logger LOG = LoggerFactory.getLogger(DaemonCommand.class);

    @Spec protected CommandSpec spec;

    @Mixin protected SecurityOptions security;

    @Mixin protected HttpOptions http;

    @Option(
            names = Configuration.OPTION,
            paramLabel = "FILE",
            order = -2,
            description =
                    "TOML file with options, for example data-dir = \"data\". Environment variables such as"
                            + " FLAREDB_DATA_DIR override the file, and flags override both. Default:"
                            + " $FLAREDB_CONFIG, or none.")
    @SuppressWarnings("UnusedVariable") // read by Configuration
    private @Nullable Path configFile;

    @AtMost(1_000_000)
    @Option(
            names = "--max-connections",
            order = 98,
            description =
                    "Maximum number of client connections per server, from 1 to 1000000. Connections"
                            + " from stores do not count. Default: derived from the file descriptor"
                            + " limit (ulimit -n) and the heap size.")
    private @Nullable Integer maxConnections;

    @Between(min = "512MiB", max = "1024GiB")
    @Option(
            names = "--memory",
            order = 97,
            description =
                    "Memory of each server process, from 512MiB to 1024GiB, which sizes its heap and caches. Default and maximum: that of the container or machine.")
    protected long memoryBytes = Long.MAX_VALUE;

    @Mixin protected LogOptions logOptions;

    @Option(
            names = ParentProcessMonitor.OPTION,
            hidden = true,
            description = "Ignore Ctrl-C and stop when stdin is closed. Used by flaredb dev.")
    private boolean child;

    /** Null until the servers start, and if the HTTP port is disabled. */
    private @Nullable MonitoringServer monitoring;

    /** Null until the servers start, and without TLS. */
    private @Nullable CertificateMonitor certificates;

    @Override
    public final Integer call() {
        rejectClientOptions();
        Configuration configuration = configure();
        check(configuration);
        CliEnvironment environment = CliEnvironment.of(spec);
        try (ServerLog log =
                logOptions.start(environment.log(), spec.findOption("--data-dir").getValue())) {
            try {
                logStart(configuration);
                return run(environment, configuration, new Daemon(log)).number();
            } catch (RuntimeException | Error e) {
                log.beforeErrorMessage(e);
                throw e;
            }
        }
    }

    private void logStart(Configuration configuration) {
        LOG.info(
                "starting {}: {}, pid {}, CPU cores {}, maximum heap {} MiB",
                spec.name(),
                spec.root().version()[0],
                ProcessHandle.current().pid(),
                Runtime.getRuntime().availableProcessors(),
                Runtime.getRuntime().maxMemory() >> 20);
        LOG.info("configuration: {}", configuration.summary());
        if (Runtime.getRuntime().maxMemory() > memoryBytes / 2) {
            LOG.warn(
                    "the maximum heap is more than half of --memory, which this server may therefore exceed;"
                            + " remove the JVM's heap flags");
        }
    }

    private ExitCode run(CliEnvironment environment, Configuration configuration, Daemon daemon) {
        if (child) {
            ParentProcessMonitor.start(environment.in());
        }
        try {
            return daemon.run(environment, () -> start(configuration, daemon));
        } finally {
            if (monitoring != null) {
                monitoring.close();
            }
            if (certificates != null) {
                certificates.close();
            }
        }
    }

    /**
     * Assigns the settings of the configuration file and the environment to this command's options.
     *
     * @throws CommandException if the file or a variable is invalid
     */
    public final Configuration configure() {
        return Configuration.load(spec, CliEnvironment.of(spec).variables());
    }

    /** Returns the setting {@code memory}, or {@link Long#MAX_VALUE} if it is not given. */
    public final long memoryBytes() {
        return memoryBytes;
    }

    /**
     * Runs the startup checks that open no port and change no file. Call {@link #configure} first.
     *
     * @throws UsageException if options are missing or contradict each other
     * @throws CommandException if a file or directory is unusable
     */
    public final void check(Configuration configuration) {
        configuration.checkRequired();
        try {
            List<ServerAddress> addresses = addresses();
            checkOptions();
            checkSecurity(addresses);
            logOptions.check();
        } catch (UsageException e) {
            throw new UsageException(configuration.explain(String.valueOf(e.getMessage())), e);
        } catch (CommandException e) {
            throw new CommandException(
                    e.exitCode(), configuration.explain(String.valueOf(e.getMessage())));
        }
    }

    /** Implements {@link #check} for the options of the subclass. */
    protected abstract void checkOptions();

    /** Returns the addresses of the gRPC servers that this command starts. */
    protected abstract List<ServerAddress> addresses();

    /** Returns the options of the etcd ports, or null if the command has none. */
    protected @Nullable EtcdOptions etcdOptions() {
        return null;
    }

    private void checkSecurity(List<ServerAddress> addresses) {
        EtcdOptions etcd = etcdOptions();
        security.check(
                Streams.concat(
                                addresses.stream().map(ServerAddress::listen),
                                Stream.ofNullable(etcd)
                                        .flatMap(EtcdOptions::addressesWithoutOwnTls),
                                Stream.ofNullable(http.address()))
                        .toList(),
                addresses.stream().map(ServerAddress::advertised).toList());
        if (etcd != null) {
            etcd.loadTls(security);
        }
    }

    /** Rejects client options before the subcommand, which would otherwise be silently ignored. */
    private void rejectClientOptions() {
        for (OptionSpec option : spec.parent().commandLine().getParseResult().matchedOptions()) {
            if (spec.findOption(option.longestName()) == null) {
                throw new UsageException(
                        "'" + option.longestName() + "' is not an option of " + spec.name());
            }
        }
    }

    /**
     * Opens the HTTP port and returns the environment of this process's servers. Warns about a low
     * descriptor limit. Call it once.
     */
    protected final ServerEnvironment serverEnvironment(DescriptorBudget.Servers servers) {
        DescriptorBudget budget = DescriptorBudget.ofThisProcess(servers);
        ConnectionLimits limits = budget.limits(maxConnections);
        budget.warning(limits).ifPresent(LOG::warn);
        ServerEnvironment environment =
                security.applyTo(ServerEnvironment.DEFAULT.withConnectionLimits(limits));
        TlsFiles files = security.files();
        monitoring = http.start(environment, addresses());
        if (monitoring != null) {
            environment = monitoring.environment();
        }
        Map<String, TlsFiles> monitored = new HashMap<>();
        if (files != null) {
            monitored.put("", files);
        }
        EtcdOptions etcd = etcdOptions();
        if (etcd != null) {
            etcd.tlsFiles().forEach((name, own) -> monitored.put("etcd/" + name + '/', own));
        }
        if (!monitored.isEmpty()) {
            certificates = new CertificateMonitor(monitored, environment.meterRegistry());
        }
        return environment;
    }

    /** Like {@link #serverEnvironment}, for a process with one gRPC port that pings its peers. */
    protected final ServerEnvironment monitoredEnvironment(DescriptorBudget.Servers servers) {
        return serverEnvironment(servers).withPeerMonitoring(security.clock());
    }

    /**
     * Reports that the servers of this process have started.
     *
     * @param fields the fields of the ready line that precede the HTTP address
     * @param endpoints the addresses at which the web console reaches the cluster
     */
    protected final Daemon.Servers started(
            String fields, List<HostAndPort> endpoints, Path dataDir, Runnable close) {
        MonitoringServer server = monitoring;
        if (server == null) {
            return new Daemon.Servers(readyLine(fields, HttpOptions.OFF, dataDir), close);
        }
        server.startConsole(endpoints);
        server.markRunning();
        return new Daemon.Servers(
                readyLine(fields, server.address().toString(), dataDir),
                () -> {
                    server.markStopping();
                    close.run();
                });
    }

    /** Returns the address that the HTTP port has bound, or {@link HttpOptions#OFF}. */
    protected final String httpAddress() {
        return monitoring == null ? HttpOptions.OFF : monitoring.address().toString();
    }

    /** Formats the ready line. The data directory comes last, because it may contain spaces. */
    protected final String readyLine(String fields, String httpAddress, Path dataDir) {
        return "flaredb %s ready: %s http %s data %s"
                .formatted(spec.name(), fields, httpAddress, dataDir);
    }

    /** Starts the servers; see {@link Daemon#run}. */
    protected abstract Daemon.Servers start(Configuration configuration, Daemon daemon);

    /** Parses the value of {@code --join}. */
    protected static List<HostAndPort> parseJoinList(String join) {
        return EndpointsOption.parse("--join", join).stream().distinct().toList();
    }
}
