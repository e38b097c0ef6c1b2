package io.flaredb.cli.tls;

import io.flaredb.cert.CertificateAuthority;
import io.flaredb.cert.CertificateAuthority.Validity;
import io.flaredb.cert.CertifiedKey;
import io.flaredb.cli.command.AtMost;
import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.command.OutputCommand;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.UsageException;
import io.flaredb.net.tls.TlsFileException;
import io.flaredb.net.tls.TlsFiles;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Implements {@code flaredb cert}, which creates certificates without connecting to a cluster. */
@Command(
        name = "cert",
        description = "Create the certificates for TLS.",
        synopsisSubcommandLabel = "COMMAND",
        subcommands = {
            CertCommand.CreateCa.class,
            CertCommand.CreateNode.class,
            CertCommand.CreateClient.class
        })
public final class CertCommand extends CommandGroup {
    private static final String CA = "ca";
    private static final String CLIENT_PREFIX = "client.";
    private static final String NAME = "[A-Za-z0-9][A-Za-z0-9._@-]{0,63}";
    private static final String NAME_RULE =
            "use 1 to 64 letters, digits and the characters . _ @ -, starting with a letter or digit";

    record CertificateJson(String certificate, String key, String subject, String expires) {}

    /** Writes one certificate and its key to the certificate directory. */
    abstract static class Create extends OutputCommand {

        @Option(
                names = "--dir",
                paramLabel = "DIR",
                defaultValue = "certs",
                order = 1,
                description = "Directory of ca.crt, ca.key and the new files. Default: certs.")
        Path directory;

        /** Returns the name of the files without the extension. */
        abstract String fileName();

        abstract CertifiedKey create();

        /** Throws if the existing file must not be replaced. */
        abstract void checkOverwrite(Path file);

        @Override
        protected final ExitCode run(Output output) {
            Path certificateFile = directory.resolve(fileName() + ".crt");
            Path keyFile = directory.resolve(fileName() + ".key");
            Stream.of(certificateFile, keyFile)
                    .filter(file -> Files.exists(file, LinkOption.NOFOLLOW_LINKS))
                    .forEach(this::checkOverwrite);
            CertifiedKey created = create();
            try {
                Files.createDirectories(directory);
                created.write(certificateFile, keyFile);
            } catch (IOException e) {
                throw new CommandException(
                        ExitCode.FAILED,
                        "cannot write to directory " + directory + ": " + reason(e));
            }
            String expires = created.certificate().getNotAfter().toInstant().toString();

            return output.result(
                    new CertificateJson(
                            certificateFile.toString(),
                            keyFile.toString(),
                            created.toString(),
                            expires),
                    "created %s and %s, valid until %s"
                            .formatted(certificateFile, keyFile, expires));
        }

        private static String reason(IOException failure) {
            return failure instanceof FileAlreadyExistsException
                    ? "it is not a directory"
                    : Diagnostics.reason(failure);
        }
    }

    @Command(
            name = "create-ca",
            description = "Create a certificate authority (CA): ca.crt and ca.key.",
            footer = "%nca.key can issue any certificate. Keep it off the nodes.")
    static final class CreateCa extends Create {
        @AtMost(36_500)
        @Option(
                names = "--days",
                order = 2,
                description = "Lifetime in days, from 1 to 36500. Default: 3650.")
        private int days = 3_650;

        @Override
        String fileName() {
            return CA;
        }

        @Override
        CertifiedKey create() {
            return CertificateAuthority.create(Validity.of(Duration.ofDays(days))).signer();
        }

        @Override
        void checkOverwrite(Path file) {
            throw new CommandException(
                    ExitCode.FAILED,
                    file + " already exists; create another CA in a new directory with --dir");
        }
    }

    /** Issues a certificate that the CA signs. */
    abstract static class Issue extends Create {
        @Option(
                names = "--ca-key",
                paramLabel = "FILE",
                order = 2,
                description =
                        "Private key of the first certificate in ca.crt. Default: ca.key in --dir.")
        private @Nullable Path caKey;

        @AtMost(36_500)
        @Option(
                names = "--days",
                order = 3,
                description =
                        "Lifetime in days, from 1 to 36500. It ends no later than the CA's. Default: 365.")
        private int days = 365;

        @Option(
                names = "--overwrite",
                order = 4,
                description = "Replace existing files, to renew a certificate.")
        private boolean overwrite;

        abstract CertifiedKey issue(CertificateAuthority authority, Validity validity);

        @Override
        final CertifiedKey create() {
            CertificateAuthority authority = readAuthority();
            Validity wanted = Validity.of(Duration.ofDays(days));
            Instant caExpiry = authority.signer().certificate().getNotAfter().toInstant();
            return issue(
                    authority,
                    wanted.notAfter().isAfter(caExpiry)
                            ? new Validity(wanted.notBefore(), caExpiry)
                            : wanted);
        }

        private CertificateAuthority readAuthority() {
            Path caFile = directory.resolve(CA + ".crt");
            if (Files.notExists(caFile)) {
                throw new CommandException(
                        ExitCode.FAILED,
                        caFile
                                + " does not exist; run 'flaredb cert create-ca' first, or set --dir");
            }
            try {
                CertifiedKey signer =
                        CertifiedKey.read(
                                caFile, caKey != null ? caKey : directory.resolve(CA + ".key"));
                TlsFiles.checkValidity(caFile, List.of(signer.certificate()), Instant.now());
                return new CertificateAuthority(signer);
            } catch (TlsFileException | IllegalArgumentException e) {
                throw new CommandException(ExitCode.FAILED, "cannot use the CA: " + e.getMessage());
            }
        }

        @Override
        final void checkOverwrite(Path file) {
            if (!overwrite) {
                throw new CommandException(
                        ExitCode.FAILED, file + " already exists; add --overwrite to replace it");
            }
        }
    }

    @Command(
            name = "create-node",
            description = "Create a node certificate: node.crt and node.key.")
    static final class CreateNode extends Issue {
        private static final List<String> LOOPBACK = List.of("localhost", "127.0.0.1", "::1");

        @Parameters(
                paramLabel = "HOST",
                arity = "1..*",
                split = ",",
                description =
                        "IP addresses and DNS names at which the node is reached, including the advertised one. A name may start with '*.'. localhost, 127.0.0.1 and ::1 are always added.")
        private List<String> hosts;

        @Option(
                names = "--name",
                paramLabel = "NAME",
                defaultValue = CertificateAuthority.NODE_NAME,
                order = 0,
                description = "Write NAME.crt and NAME.key. Default: node.")
        private String name;

        @Override
        String fileName() {
            if (!name.matches(NAME)) {
                throw new UsageException("--name \"" + name + "\" is invalid; " + NAME_RULE);
            }
            if (name.equalsIgnoreCase(CA) || name.startsWith(CLIENT_PREFIX)) {
                throw new UsageException(
                        "--name \"" + name + "\" is reserved for another kind of certificate");
            }
            return name;
        }

        @Override
        CertifiedKey issue(CertificateAuthority authority, Validity validity) {
            try {
                return authority.issueNode(
                        Stream.concat(hosts.stream(), LOOPBACK.stream()).toList(), validity);
            } catch (IllegalArgumentException e) {
                throw new UsageException(String.valueOf(e.getMessage()));
            }
        }
    }

    @Command(
            name = "create-client",
            description = "Create a user's certificate: client.USER.crt and client.USER.key.")
    static final class CreateClient extends Issue {
        @Parameters(
                paramLabel = "USER",
                description =
                        "The user that the certificate identifies. root is the built-in administrator; create others with 'flaredb user create'.")
        private String user;

        @Override
        String fileName() {
            if (!user.matches(NAME)) {
                throw new UsageException("user name \"" + user + "\" is invalid; " + NAME_RULE);
            }
            if (user.equals(CertificateAuthority.NODE_NAME)) {
                throw new UsageException(
                        "user name \"node\" is reserved for node certificates; use create-node");
            }
            return CLIENT_PREFIX + user;
        }

        @Override
        CertifiedKey issue(CertificateAuthority authority, Validity validity) {
            return authority.issueClient(user, validity);
        }
    }
}
