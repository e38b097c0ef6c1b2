package io.flaredb.cli.tls;

import io.flaredb.cli.command.TlsOptions;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.node.tls.NodeCertificateCheck;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.connection.TlsHandshakeCheck;
import io.flaredb.rpc.monitor.ClusterClock;
import io.grpc.ChannelCredentials;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * The TLS options of every server command, and {@code --insecure}. Call {@link #check} before any
 * other method. Not thread-safe.
 */
public final class SecurityOptions {
    private static final Logger LOG = LoggerFactory.getLogger(SecurityOptions.class);

    @Spec(Spec.Target.MIXEE)
    private CommandSpec mixee;

    @Option(
            names = TlsOptions.CA,
            paramLabel = "FILE",
            order = 90,
            description =
                    "PEM file with the trusted CA certificates. Together with --tls-cert and --tls-key, it enables TLS, authentication and authorization on every port. The three files are reloaded when they change.")
    @SuppressWarnings("UnusedVariable") // read by TlsOptions.find
    private @Nullable Path ca;

    @Option(
            names = TlsOptions.CERT,
            paramLabel = "FILE",
            order = 91,
            description = "PEM file with the node certificate, followed by any intermediate CAs.")
    @SuppressWarnings("UnusedVariable") // read by TlsOptions.find
    private @Nullable Path certificate;

    @Option(
            names = TlsOptions.KEY,
            paramLabel = "FILE",
            order = 92,
            description = "PEM file with the private key of the node certificate.")
    @SuppressWarnings("UnusedVariable") // read by TlsOptions.find
    private @Nullable Path key;

    @Option(
            names = "--tls-node-names",
            paramLabel = "NAME",
            split = ",",
            order = 93,
            description =
                    "Common names or DNS names that identify a node certificate, in addition to the common name 'node'. Use the same list on all nodes.")
    private @Nullable List<String> nodeNames;

    @Option(
            names = "--insecure",
            order = 94,
            description =
                    "Allow listening on a non-loopback address without TLS. Every host that can connect then has full access, also to etcd key spaces with passwords or their own CA.")
    private boolean insecure;

    private final ClusterClock clock = new ClusterClock();
    private @Nullable TlsFiles files;
    private AccessControl accessControl = AccessControl.DISABLED;
    private List<HostAndPort> exposed = List.of();

    /**
     * Loads and checks the TLS files. Without TLS, checks that only this machine can connect.
     *
     * @param listen every address on which the process listens
     * @param advertised every address at which other servers connect to this process
     * @throws UsageException if the options are incomplete or unsafe
     * @throws CommandException if a file is unusable
     */
    public void check(List<HostAndPort> listen, List<HostAndPort> advertised) {
        Path caFile = TlsOptions.find(mixee, TlsOptions.CA);
        Path certificateFile = TlsOptions.find(mixee, TlsOptions.CERT);
        Path keyFile = TlsOptions.find(mixee, TlsOptions.KEY);
        if (caFile == null && certificateFile == null && keyFile == null && nodeNames().isEmpty()) {
            checkPlaintext(listen);
            return;
        }
        if (caFile == null || certificateFile == null || keyFile == null) {
            throw TlsOptions.incomplete(mixee, "a server with TLS");
        }
        if (insecure) {
            throw new UsageException(
                    "--insecure has no effect with TLS; remove either it or the --tls-* options");
        }
        accessControl = AccessControl.enabled(Set.copyOf(nodeNames()), clock);
        NodeCertificateCheck check =
                new NodeCertificateCheck(
                        caFile,
                        certificateFile,
                        advertised.stream().map(HostAndPort::host).toList(),
                        accessControl::isNode);
        try {
            files =
                    TlsFiles.load(
                            caFile,
                            certificateFile,
                            keyFile,
                            clock,
                            check.andThen(new TlsHandshakeCheck(certificateFile)));
            files.separateFrom(() -> accessControl.policy().getEtcdCaKeysList());
        } catch (TlsFileException e) {
            throw new CommandException(ExitCode.FAILED, String.valueOf(e.getMessage()));
        }
    }

    private void checkPlaintext(List<HostAndPort> listen) {
        exposed = listen.stream().filter(address -> !address.isLoopback()).distinct().toList();
        if (exposed.isEmpty() || insecure) {
            return;
        }
        HostAndPort address = exposed.getFirst();
        if (address.resolve().isUnresolved()) {
            throw new CommandException(
                    ExitCode.FAILED, "cannot listen on " + address + ": unknown host");
        }
        throw new UsageException(
                "listen address %s is not a loopback address, so it requires TLS and authentication; set --tls-ca, --tls-cert and --tls-key (see 'flaredb cert'), or add --insecure to give every host that can connect full access"
                        .formatted(address));
    }

    /** Returns whether the operator has chosen neither TLS nor {@code --insecure}. */
    public boolean isLoopbackOnly() {
        return files == null && !insecure;
    }

    /** Returns the clock by which certificates and tokens expire. */
    public ClusterClock clock() {
        return clock;
    }

    /** Returns the loaded files, or null without TLS. */
    public @Nullable TlsFiles files() {
        return files;
    }

    /** Returns the credentials for connections to nodes, or null without TLS. */
    public @Nullable ChannelCredentials channelCredentials() {
        return files == null ? null : channelCredentials(files);
    }

    private ChannelCredentials channelCredentials(TlsFiles loaded) {
        return loaded.nodeChannelCredentials(accessControl::isNode);
    }

    /**
     * Adds the credentials and the access control to an environment, or warns about their absence.
     */
    public ServerEnvironment applyTo(ServerEnvironment environment) {
        if (files != null) {
            return environment
                    .withAccessControl(accessControl)
                    .withCredentials(files.serverCredentials(), channelCredentials(files));
        }
        if (!exposed.isEmpty()) {
            LOG.warn(
                    "--insecure: every host that can connect to {} has full access",
                    exposed.getFirst());
        }
        return insecure ? environment : environment.withAccessControl(AccessControl.LOOPBACK);
    }

    /** Omits empty names, which would match every certificate without a common name. */
    private List<String> nodeNames() {
        return nodeNames == null
                ? List.of()
                : nodeNames.stream().map(String::strip).filter(name -> !name.isEmpty()).toList();
    }
}
