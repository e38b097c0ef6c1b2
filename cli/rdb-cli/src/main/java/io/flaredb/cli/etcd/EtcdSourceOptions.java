package io.flaredb.cli.etcd;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.UsageException;
import io.flaredb.etcd.migration.EtcdSource;
import io.flaredb.etcd.migration.SnapshotFileSource;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The options that select the etcd or the snapshot file that is being imported. */
final class EtcdSourceOptions {
    private static final String PASSWORD_VARIABLE = "FLAREDB_FROM_PASSWORD";

    @Spec(Spec.Target.MIXEE)
    @SuppressWarnings("NullAway.Init")
    private CommandSpec mixee;

    @Option(
            names = "--from",
            paramLabel = "URL|FILE",
            required = true,
            description =
                    "A client URL of the source, http://HOST:PORT or https://HOST:PORT, or a file of 'etcdctl snapshot save'.")
    private String url = "";

    @Option(
            names = "--from-ca",
            paramLabel = "FILE",
            description = "Trust these CA certificates for the source. Default: those of the JVM.")
    private @Nullable Path ca;

    @Option(
            names = "--from-cert",
            paramLabel = "FILE",
            description = "Client certificate for the source. Requires --from-ca and --from-key.")
    private @Nullable Path certificate;

    @Option(
            names = "--from-key",
            paramLabel = "FILE",
            description = "Private key of that certificate.")
    private @Nullable Path key;

    @Option(
            names = "--from-user",
            paramLabel = "NAME",
            description =
                    "A user of the source with the role root. The environment variable "
                            + PASSWORD_VARIABLE
                            + " has the password.")
    private @Nullable String user;

    /** Opens or downloads the snapshot. Invalid options cause a {@link UsageException}. */
    SnapshotFileSource open(Duration timeout) {
        try {
            if (isFile()) {
                if (ca != null || certificate != null || key != null || user != null) {
                    throw new IllegalArgumentException(
                            url + " is not a URL, so the other --from options do not apply");
                }
                return new SnapshotFileSource(Path.of(url));
            }
            try (var source =
                    new EtcdSource(
                            HostAndPort.parseReachable(url.replaceAll("^https?://|/$", "")),
                            credentials(),
                            login(),
                            timeout)) {
                return source.download();
            }
        } catch (IllegalArgumentException | TlsFileException e) {
            throw new UsageException("--from: " + e.getMessage(), e);
        }
    }

    /** A URL may lack its scheme, and the name of a backup may end with a time of day. */
    private boolean isFile() {
        return !url.matches("\\w+://.*|[^/]*:\\d+/?") || Files.isRegularFile(Path.of(url));
    }

    private ChannelCredentials credentials() {
        if (certificate == null && key == null && ca == null) {
            return url.startsWith("https://")
                    ? TlsChannelCredentials.create()
                    : InsecureChannelCredentials.create();
        }
        if (url.startsWith("http://")) {
            throw new IllegalArgumentException(
                    "URL is " + url + ", but TLS files are given; use https://");
        }
        if (ca != null && certificate == null && key == null) {
            return TlsFiles.load(ca).channelCredentials();
        }
        if (ca == null || certificate == null || key == null) {
            throw new IllegalArgumentException(
                    "a client certificate requires --from-ca, --from-cert and --from-key");
        }
        return TlsFiles.load(ca, certificate, key).channelCredentials();
    }

    private EtcdSource.@Nullable Login login() {
        if (user == null) {
            return null;
        }
        String password = CliEnvironment.of(mixee).variables().get(PASSWORD_VARIABLE);
        if (password == null) {
            throw new IllegalArgumentException(
                    "the password of user %s is missing; set %s"
                            .formatted(user, PASSWORD_VARIABLE));
        }
        return new EtcdSource.Login(user, password);
    }
}
