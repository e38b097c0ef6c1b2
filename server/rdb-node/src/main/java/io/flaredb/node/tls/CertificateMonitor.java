package io.flaredb.node.tls;

import io.flaredb.net.tls.TlsFiles;
import io.flaredb.runtime.TickExecutor;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reloads a server's TLS files once per second, so that the log and the metrics show a change
 * before the next handshake. Also warns once per day when a certificate is about to expire.
 */
public final class CertificateMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(CertificateMonitor.class);

    private static final Duration WARNING_PERIOD = Duration.ofDays(30);
    private static final Duration WARNING_INTERVAL = Duration.ofDays(1);

    /** A short-lived certificate causes a warning only in the last fifth of its lifetime. */
    private static final int LIFETIME_FRACTION = 5;

    private final List<TlsFiles> all;
    private final ScheduledExecutorService thread = new TickExecutor("tls-reload");

    private record Warning(String text, Instant repeatAt) {}

    private final Map<TlsFiles, Warning> warnings = new HashMap<>(); // owned by the thread

    /**
     * Starts the monitor and registers its metrics.
     *
     * @param byPrefix the files, by the prefix of their label in metrics; it is empty for the
     *     node's own
     */
    public CertificateMonitor(Map<String, TlsFiles> byPrefix, MeterRegistry registry) {
        this.all = List.copyOf(byPrefix.values());
        byPrefix.forEach((prefix, files) -> {
            registerExpiry(registry, files, prefix + "node", CertificateMonitor::nodeCertificate);
            registerExpiry(registry, files, prefix + "ca", CertificateMonitor::caCertificate);
        });
        registerReloads(registry, "ok", TlsFiles::reloads);
        registerReloads(registry, "error", TlsFiles::failedReloads);
        Gauge.builder(
                        "flaredb.tls.files.rejected",
                        all,
                        files -> files.stream().anyMatch(TlsFiles::isStale) ? 1 : 0)
                .description("1 while the TLS files are unusable and a previous version is in use")
                .register(registry);
        thread.scheduleWithFixedDelay(() -> all.forEach(this::poll), 0, 1, TimeUnit.SECONDS);
    }

    private void registerReloads(
            MeterRegistry registry, String result, ToLongFunction<TlsFiles> count) {
        FunctionCounter.builder(
                        "flaredb.tls.reloads",
                        all,
                        files -> (double) files.stream().mapToLong(count).sum())
                .description("Changes of the TLS files")
                .tag("result", result)
                .register(registry);
    }

    private static void registerExpiry(
            MeterRegistry registry,
            TlsFiles files,
            String name,
            Function<TlsFiles, X509Certificate> certificate) {
        Gauge.builder(
                        "flaredb.tls.certificate.expiry.timestamp",
                        files,
                        each -> (double) expiry(certificate.apply(each)).getEpochSecond())
                .description("When the certificate in use expires, in Unix time")
                .baseUnit("seconds")
                .tag("certificate", name)
                .register(registry);
    }

    private void poll(TlsFiles files) {
        Instant now = files.reload().clock().instant();
        String warning = expiryWarning(List.of(nodeCertificate(files), caCertificate(files)), now);
        Warning last = warnings.get(files);
        if (warning != null
                && (last == null || !warning.equals(last.text()) || now.isAfter(last.repeatAt()))) {
            LOG.warn("{}", warning);
            warnings.put(files, new Warning(warning, now.plus(WARNING_INTERVAL)));
        }
    }

    /** Describes the first certificate that has expired or expires soon, or returns null. */
    static @Nullable String expiryWarning(List<X509Certificate> certificates, Instant now) {
        for (X509Certificate certificate : certificates) {
            Instant expiry = expiry(certificate);
            Duration remaining = Duration.between(now, expiry);
            Duration lifetime = Duration.between(certificate.getNotBefore().toInstant(), expiry);
            if (remaining.compareTo(WARNING_PERIOD) < 0
                    && remaining.compareTo(lifetime.dividedBy(LIFETIME_FRACTION)) < 0) {
                return "certificate '%s' %s at %s; replace it, which needs no restart"
                        .formatted(
                                certificate.getSubjectX500Principal(),
                                remaining.isNegative() ? "expired" : "expires",
                                expiry);
            }
        }
        return null;
    }

    /** Returns the certificate of the node's chain that expires first. */
    private static X509Certificate nodeCertificate(TlsFiles files) {
        return files.current().chain().stream()
                .min(Comparator.comparing(CertificateMonitor::expiry))
                .orElseThrow();
    }

    /** Returns the trusted CA that has issued the node's chain. */
    private static X509Certificate caCertificate(TlsFiles files) {
        var material = files.current();
        return material.authorities().stream()
                .filter(ca ->
                        material.chain().stream()
                                .anyMatch(issued ->
                                        issued.getIssuerX500Principal()
                                                .equals(ca.getSubjectX500Principal())))
                .max(Comparator.comparing(CertificateMonitor::expiry))
                .orElse(material.chain().getLast());
    }

    private static Instant expiry(X509Certificate certificate) {
        return certificate.getNotAfter().toInstant();
    }

    /** Does not interrupt the thread, which would make a read of the files fail. */
    @Override
    public void close() {
        thread.shutdown();
    }
}
