package io.flaredb.it.torture.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.grpc.ChannelCredentials;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.jspecify.annotations.Nullable;

/**
 * The certificates and tokens of a torture run with TLS. The operator is root. The workload's
 * clients are one other user, and alternate between a token and a certificate.
 *
 * <p>Confined to the main thread of the run.
 */
public final class TortureCredentials {
    private static final String USER = "workload";

    /** Every client would log each reload. The field keeps the logger and its level alive. */
    private static final Logger RELOAD_LOG = Logger.getLogger(TlsFiles.class.getName());

    private final TestCertificates certificates;
    private final Identity root;
    private final Identity user;
    private final List<Identity> identities = new ArrayList<>();

    /** The IDs of the tokens that await revocation, followed by the ID of the token in use. */
    private final Deque<String> tokenIds = new ArrayDeque<>();

    private volatile String token = ""; // also read by the clients

    /** Created a round ahead, so that a store that was down then has learned it before its use. */
    private @Nullable IssuedToken nextToken;

    private int clients;

    TortureCredentials(Path directory) {
        RELOAD_LOG.setLevel(Level.WARNING);
        certificates = new TestCertificates(directory);
        root = certificates.client("root");
        user = certificates.client(USER);
        identities.addAll(List.of(root, user));
    }

    /** Issues a certificate for a node, and returns the options that select it. */
    List<String> nodeFlags(String address) {
        Identity node = certificates.node(List.of(HostAndPort.parse(address).host()));
        identities.add(node);
        return node.flags();
    }

    Identity root() {
        return root;
    }

    void createUser(Auth auth) {
        auth.createRole(USER);
        auth.grant(USER, Permission.READ, Bytes.EMPTY);
        auth.grant(USER, Permission.WRITE, Bytes.EMPTY);
        auth.createUser(USER, USER);
        use(auth.createToken(USER));
        nextToken = auth.createToken(USER);
    }

    /** Returns the options of the next client of the workload. */
    FlareDbOptions nextClient() {
        return clients++ % 2 == 0
                ? FlareDbOptions.defaults().withTls(user.ca()).withToken(() -> token)
                : FlareDbOptions.defaults().withTls(user.ca(), user.cert(), user.key());
    }

    ChannelCredentials certificate(boolean ofRoot) {
        Identity chosen = ofRoot ? root : user;
        return FlareDbOptions.defaults()
                .withTls(chosen.ca(), chosen.cert(), chosen.key())
                .credentials();
    }

    /** Adds a CA, and replaces every certificate with one from that CA. */
    public void renewCertificates() {
        certificates.addCa();
        identities.forEach(certificates::renew);
    }

    public void removeOldCas() {
        certificates.removeOldCas();
    }

    /** Switches to the next token and revokes the others. Returns whether one was revoked. */
    public boolean rotateToken(Auth auth) {
        if (nextToken != null) {
            use(nextToken);
            nextToken = null;
        }
        boolean revoked = false;
        try {
            while (tokenIds.size() > 1) {
                auth.revokeToken(tokenIds.remove());
                revoked = true;
            }
            nextToken = auth.createToken(USER);
        } catch (FlareDbException e) {
            // A concurrent fault has made the PD unavailable.
        }
        return revoked;
    }

    private void use(IssuedToken issued) {
        tokenIds.add(issued.info().id());
        token = issued.token();
    }
}
