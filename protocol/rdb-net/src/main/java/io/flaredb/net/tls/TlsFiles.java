package io.flaredb.net.tls;

import io.grpc.ChannelCredentials;
import io.grpc.ServerCredentials;
import io.grpc.TlsChannelCredentials;
import io.grpc.TlsServerCredentials;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * TLS credentials that follow three PEM files: the trusted CAs, a certificate chain and its private
 * key.
 *
 * <p>Every TLS handshake compares the files with the loaded version, so a new connection always
 * uses the newest usable contents. A {@link PeerTrustMonitor} does so for open connections. If the
 * files are unusable, for example half-written or a mismatched pair, the previous version stays in
 * use, without the CAs that were removed, and a warning is logged. There is no thread and nothing
 * to close. Thread-safe.
 */
public final class TlsFiles {
    private static final System.Logger LOG = System.getLogger(TlsFiles.class.getName());

    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

    /** The authentication type that TLS 1.3 passes to a trust manager. */
    private static final String TLS_1_3 = "UNKNOWN";

    private final List<Path> paths;
    private final List<TlsFiles> separated = new CopyOnWriteArrayList<>();
    private volatile Supplier<List<String>> remoteKeys = List::of;
    private final AtomicBoolean isPolling = new AtomicBoolean();
    private volatile long readAtNanos = System.nanoTime();
    private Consumer<TlsMaterial> check; // guarded by this
    private final ReloadingKeyManager keyManager = new ReloadingKeyManager(this::reload);
    private final ReloadingTrustManager trustManager =
            new ReloadingTrustManager(this, keyManager::hasPresented, server -> true);
    private final AtomicLong reloads = new AtomicLong();
    private final AtomicLong failedReloads = new AtomicLong();
    private volatile TlsMaterial current;

    /** Why the files are not in use, or null. Written only under this object's lock. */
    private volatile @Nullable String problem;

    private TlsFiles(
            List<Path> paths, InstantSource clock, boolean isClient, Consumer<TlsMaterial> check) {
        this.paths = paths;
        this.check = check;
        this.current = new TlsMaterial(read(), clock, isClient);
        check.accept(current);
    }

    private TlsFiles(TlsMaterial fixed) {
        this.paths = List.of();
        this.check = material -> {};
        this.current = fixed;
    }

    /** Returns credentials that always use one version, so that it can be tested before its use. */
    public static TlsFiles of(TlsMaterial material) {
        return new TlsFiles(material);
    }

    /**
     * Loads only the trusted CAs, for a client without a certificate.
     *
     * @throws TlsFileException if the file is unusable
     */
    public static TlsFiles load(Path ca) {
        return new TlsFiles(List.of(ca), InstantSource.system(), true, material -> {});
    }

    /**
     * Loads the trusted CAs, a certificate and its key.
     *
     * @param ca one or more CA certificates
     * @param certificate the certificate, followed by its intermediate CAs
     * @param key see {@link PemFile#privateKeyOf}
     * @throws TlsFileException if a file is unusable
     */
    public static TlsFiles load(Path ca, Path certificate, Path key) {
        return load(ca, certificate, key, InstantSource.system(), material -> {});
    }

    /**
     * Loads the files like {@link #load(Path, Path, Path)}, with an additional check.
     *
     * @param clock decides whether certificates have expired
     * @param check throws {@link TlsFileException} to reject the first or a later version
     */
    public static TlsFiles load(
            Path ca, Path certificate, Path key, InstantSource clock, Consumer<TlsMaterial> check) {
        return new TlsFiles(List.of(ca, certificate, key), clock, true, check);
    }

    /** The same for a certificate that authenticates only a server, and never a client. */
    public static TlsFiles loadServer(
            Path ca, Path certificate, Path key, InstantSource clock, Consumer<TlsMaterial> check) {
        return new TlsFiles(List.of(ca, certificate, key), clock, false, check);
    }

    /** Returns credentials for a server that requests but does not require client certificates. */
    public ServerCredentials serverCredentials() {
        return TlsServerCredentials.newBuilder()
                .keyManager(keyManager)
                .trustManager(trustManager)
                .clientAuth(TlsServerCredentials.ClientAuth.OPTIONAL)
                .build();
    }

    /**
     * Returns credentials that verify the server and its host name, and present the certificate.
     */
    public ChannelCredentials channelCredentials() {
        return credentialsWith(trustManager);
    }

    /**
     * Returns credentials for a node's connections to other nodes. In addition to the checks of
     * {@link #channelCredentials}, the handshake fails with {@link NotANodeException} unless the
     * server has a node certificate.
     *
     * @param isNode returns whether a trusted certificate identifies a node; must be thread-safe
     */
    public ChannelCredentials nodeChannelCredentials(Predicate<X509Certificate> isNode) {
        return credentialsWith(new ReloadingTrustManager(this, keyManager::hasPresented, isNode));
    }

    private ChannelCredentials credentialsWith(TrustManager verifier) {
        TlsChannelCredentials.Builder builder =
                TlsChannelCredentials.newBuilder().trustManager(verifier);
        if (!current.chain().isEmpty()) {
            builder.keyManager(keyManager);
        }
        return builder.build();
    }

    /** Returns the files whose {@link #serverCredentials} these are, or null. */
    public static @Nullable TlsFiles sourceOf(TlsServerCredentials credentials) {
        return sourceOf(credentials.getTrustManagers());
    }

    /** Returns the files whose {@link #channelCredentials} these are, or null. */
    public static @Nullable TlsFiles sourceOf(ChannelCredentials credentials) {
        return credentials instanceof TlsChannelCredentials tls
                ? sourceOf(tls.getTrustManagers())
                : null;
    }

    private static @Nullable TlsFiles sourceOf(@Nullable List<TrustManager> managers) {
        return managers != null && managers.get(0) instanceof ReloadingTrustManager manager
                ? manager.files()
                : null;
    }

    /** Returns a new context for an HTTPS client. A server needs a {@link PeerTrustMonitor} too. */
    public SSLContext sslContext() {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(new KeyManager[] {keyManager}, new TrustManager[] {trustManager}, null);
            // A resumed session keeps the certificates of its first handshake.
            context.getClientSessionContext().setSessionTimeout(1);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the JVM does not support TLS", e);
        }
    }

    /** Adds a check that throws {@link TlsFileException} to reject a later version. */
    public synchronized void addCheck(Consumer<TlsMaterial> further) {
        check = check.andThen(further);
    }

    /**
     * Makes these files and the others reject every chain that is valid only through a CA of the
     * other side. One CA may have issued the other without either side's files showing it.
     */
    public void separateFrom(TlsFiles other) {
        separated.add(other);
        other.separated.add(this);
    }

    /**
     * Also rejects every chain that is valid only through a CA of another server's separated files.
     * The CAs that these files show as their own are exempt, so that one server's mistake cannot
     * lock out the others, and an operator can overrule it by editing the CA file.
     *
     * @param keys returns the {@link #separatedKeys} of other servers; called for every read
     */
    public void separateFrom(Supplier<List<String>> keys) {
        remoteKeys = keys;
    }

    /** Returns the fingerprints of the CA keys of the separated files. */
    public List<String> separatedKeys() {
        return separated.stream()
                .flatMap(other -> other.current.family().members().stream())
                .map(CaFamily::keyOf)
                .distinct()
                .toList();
    }

    List<String> remoteKeys() {
        return remoteKeys.get();
    }

    /** Returns the versions on which the result of {@link #verify} depends. */
    List<TlsMaterial> trustVersions() {
        return Stream.concat(Stream.of(this), separated.stream()).map(TlsFiles::current).toList();
    }

    /** Verifies a peer's chain, but not its host name, with the versions in use. */
    void verify(X509Certificate[] chain, boolean isServer) throws CertificateException {
        verifyPath(chain, isServer);
        checkSeparation(chain, isServer);
    }

    /**
     * Checks that a trusted chain needs no CA of the separated files. The peer chooses the order
     * and may add certificates, so this verifies the chain without those CAs instead of inspecting
     * it.
     */
    void checkSeparation(X509Certificate[] chain, boolean isServer) throws CertificateException {
        List<String> local = separatedKeys();
        List<String> remote = remoteKeys();
        Predicate<X509Certificate> isForeign =
                each -> {
                    String key = CaFamily.keyOf(each);
                    return local.contains(key)
                            || (remote.contains(key) && !current.family().contains(each));
                };
        X509Certificate foreign = Arrays.stream(chain).filter(isForeign).findFirst().orElse(null);
        if (foreign == null) {
            return;
        }
        CertificateException rejection =
                new CertificateException(
                        "its chain passes through the CA '%s', which belongs or belonged to another port; use a certificate from this port's CA"
                                .formatted(foreign.getSubjectX500Principal()));
        if (isForeign.test(chain[0])) {
            throw rejection;
        }
        try {
            verifyPath(
                    Arrays.stream(chain).filter(isForeign.negate()).toArray(X509Certificate[]::new),
                    isServer);
        } catch (CertificateException e) {
            rejection.addSuppressed(e); // not a cause, because the log shows only the root cause
            throw rejection;
        }
    }

    private void verifyPath(X509Certificate[] chain, boolean isServer) throws CertificateException {
        X509TrustManager verifier = current.trustManager();
        if (isServer) {
            verifier.checkServerTrusted(chain, TLS_1_3);
        } else {
            verifier.checkClientTrusted(chain, TLS_1_3);
        }
    }

    /** Reloads the files unless they have just been read. Does not block. */
    void reloadInBackground() {
        if (System.nanoTime() - readAtNanos > POLL_INTERVAL_NANOS
                && isPolling.compareAndSet(false, true)) {
            ForkJoinPool.commonPool()
                    .execute(() -> {
                        try {
                            reload();
                        } finally {
                            isPolling.set(false);
                        }
                    });
        }
    }

    /** Returns the version in use, without reading the files. */
    public TlsMaterial current() {
        return current;
    }

    /** Reads the files, loads them if they have changed, and returns the version in use. */
    public synchronized TlsMaterial reload() {
        readAtNanos = System.nanoTime();
        try {
            List<PemFile> files = read();
            if (!files.equals(current.files())) {
                replace(current.withFiles(files));
            } else if (problem != null) {
                LOG.log(Level.INFO, "the TLS files are valid again");
            }
            problem = null;
        } catch (TlsFileException e) {
            if (!Objects.equals(problem, e.getMessage())) {
                problem = e.getMessage();
                failedReloads.incrementAndGet();
                LOG.log(Level.WARNING, "keeping the previous TLS certificates: " + problem);
            }
            dropRemovedAuthorities();
        }
        return current;
    }

    /**
     * A problem with another file must not keep a removed CA trusted. A CA file with none of the
     * trusted CAs is probably the wrong file, and would lock out every peer.
     */
    private void dropRemovedAuthorities() {
        List<X509Certificate> kept = new ArrayList<>(current.authorities());
        try {
            if (kept.retainAll(PemFile.read(paths.get(0)).certificates()) && !kept.isEmpty()) {
                current = new TlsMaterial(current, List.copyOf(kept));
                LOG.log(Level.WARNING, "no longer trusting the CAs that have left " + paths.get(0));
            }
        } catch (TlsFileException e) {
            LOG.log(Level.DEBUG, "the CA file is unusable", e);
        }
    }

    /** Returns how many new versions of the files have been loaded. */
    public long reloads() {
        return reloads.get();
    }

    /** Returns how many times changed files have been rejected. */
    public long failedReloads() {
        return failedReloads.get();
    }

    /** Returns whether the last {@link #reload} rejected the files. */
    public boolean isStale() {
        return problem != null;
    }

    /**
     * Checks that the certificates of a file are within their validity period.
     *
     * @throws TlsFileException if one is not
     */
    public static void checkValidity(Path file, List<X509Certificate> certificates, Instant now) {
        for (X509Certificate certificate : certificates) {
            String name =
                    "certificate '%s' in %s".formatted(certificate.getSubjectX500Principal(), file);
            Instant notBefore = certificate.getNotBefore().toInstant();
            Instant notAfter = certificate.getNotAfter().toInstant();
            if (now.isAfter(notAfter)) {
                throw new TlsFileException(
                        name + " expired at " + notAfter + "; renew it, unless the clock is wrong");
            }
            if (now.isBefore(notBefore)) {
                throw new TlsFileException(
                        name + " is not valid before " + notBefore + "; check the system clock");
            }
        }
    }

    @Override
    public String toString() {
        return "TlsFiles" + paths;
    }

    private List<PemFile> read() {
        return paths.isEmpty() ? current.files() : paths.stream().map(PemFile::read).toList();
    }

    private void replace(TlsMaterial next) {
        String description = next.authorities().size() + " trusted CA certificate(s)";
        if (!next.chain().isEmpty()) {
            X509Certificate leaf = next.chain().get(0);
            checkValidity(paths.get(1), List.of(leaf), next.clock().instant());
            description =
                    "certificate '%s' with serial %x, valid until %s; %s"
                            .formatted(
                                    leaf.getSubjectX500Principal(),
                                    leaf.getSerialNumber(),
                                    leaf.getNotAfter().toInstant(),
                                    description);
        }
        check.accept(next);
        current = next;
        reloads.incrementAndGet();
        LOG.log(Level.INFO, "reloaded the TLS files: " + description);
    }
}
