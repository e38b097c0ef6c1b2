package io.flaredb.client.internal.transport;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.net.flow.Timer;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import javax.net.ssl.KeyManager;
import javax.net.ssl.X509KeyManager;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the token and the certificate with which a client authenticates, and notices when either
 * is replaced. Thread-safe.
 */
public final class ClientIdentity {
    private static final System.Logger LOG = System.getLogger(ClientIdentity.class.getName());
    private static final long POLL_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final String[] KEY_TYPES = {"EC", "RSA", "EdDSA"};

    private final ChannelCredentials credentials;
    private final @Nullable Supplier<String> token;
    private final @Nullable String userAgent;
    private final List<KeyManager> keyManagers;
    private final AtomicReference<String> user = new AtomicReference<>("");
    private final ApplicationCode application = ApplicationCode.registered();
    private volatile Snapshot current;
    private final Set<String> failingSources = new HashSet<>(); // guarded by this

    /** The token and certificates at one time. Every change creates a new instance. */
    public static final class Snapshot {
        private final @Nullable String token;
        private final List<X509Certificate> certificates;

        private Snapshot(@Nullable String token, List<X509Certificate> certificates) {
            this.token = token;
            this.certificates = certificates;
        }

        @Nullable String token() {
            return token;
        }
    }

    /**
     * Reads the first token.
     *
     * @param token null if the client has no token
     * @throws InvalidRequestException if there is a token but no TLS
     */
    public ClientIdentity(ChannelCredentials credentials, @Nullable Supplier<String> token) {
        this(credentials, token, null);
    }

    /** Also sets the user agent, by which a server without TLS recognizes a store. */
    public ClientIdentity(
            ChannelCredentials credentials,
            @Nullable Supplier<String> token,
            @Nullable String userAgent) {
        if (token != null && credentials instanceof InsecureChannelCredentials) {
            throw new InvalidRequestException(
                    "a token is never sent without TLS; also give the cluster's CA certificate");
        }
        this.credentials = credentials;
        this.token = token;
        this.userAgent = userAgent;
        this.keyManagers =
                credentials instanceof TlsChannelCredentials tls && tls.getKeyManagers() != null
                        ? tls.getKeyManagers()
                        : List.of();
        this.current = new Snapshot(token == null ? null : token.get(), certificates());
    }

    /** Checks for changes once per second until the timer is closed. */
    public void poll(Timer timer) {
        if (!canChange()) {
            return;
        }
        timer.after(
                POLL_NANOS,
                () -> {
                    if (!timer.isClosed()) {
                        poll(timer);
                        refresh();
                    }
                });
    }

    /** Returns whether the client has a token or a certificate that may be replaced. */
    boolean canChange() {
        return token != null || !keyManagers.isEmpty();
    }

    /** Returns the user that the first response named, or an empty string. */
    String user() {
        return Objects.requireNonNull(user.get());
    }

    /** Binds the client to a user permanently, unless it is already bound. */
    void bind(String name) {
        user.updateAndGet(bound -> bound.isEmpty() ? name : bound);
    }

    boolean hasTls() {
        return !(credentials instanceof InsecureChannelCredentials);
    }

    ChannelCredentials credentials() {
        return credentials;
    }

    /** Returns whether the client is a store, which forwards the requests of its own clients. */
    public boolean isStore() {
        return userAgent != null;
    }

    @Nullable String userAgent() {
        return userAgent;
    }

    Snapshot current() {
        return current;
    }

    /** Returns whether a snapshot has been replaced, even since the last poll. */
    boolean isOutdated(Snapshot snapshot) {
        return snapshot != current || snapshot != refresh();
    }

    private synchronized Snapshot refresh() {
        String newToken = token == null ? null : read("token", token, current.token);
        List<X509Certificate> newCertificates =
                read("certificates", this::certificates, current.certificates);
        if (!Objects.equals(newToken, current.token)
                || !newCertificates.equals(current.certificates)) {
            current = new Snapshot(newToken, newCertificates);
        }
        return current;
    }

    /** The application's source can fail for a while, for example while a file is rewritten. */
    private synchronized <T extends @Nullable Object> T read(
            String name, Supplier<? extends T> source, T previous) {
        AtomicReference<T> value = new AtomicReference<>(previous);
        Throwable failure = application.tryRun(() -> value.set(source.get()));
        if (failure == null) {
            failingSources.remove(name);
        } else if (failingSources.add(name)) {
            LOG.log(
                    System.Logger.Level.WARNING,
                    "cannot reload the " + name + "; using the previous value",
                    failure);
        }
        return value.get();
    }

    /** Returns the certificates that a new connection can present. */
    private List<X509Certificate> certificates() {
        List<X509Certificate> certificates = new ArrayList<>();
        for (KeyManager manager : keyManagers) {
            if (manager instanceof X509KeyManager keys) {
                String alias = keys.chooseClientAlias(KEY_TYPES, null, null);
                X509Certificate[] chain = alias == null ? null : keys.getCertificateChain(alias);
                if (chain != null) {
                    certificates.addAll(List.of(chain));
                }
            }
        }
        return certificates;
    }
}
