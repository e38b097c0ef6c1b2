package io.flaredb.net.tls;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.function.Predicate;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedTrustManager;

/** Verifies each peer against the newest version of the CA file. Thread-safe. */
final class ReloadingTrustManager extends X509ExtendedTrustManager {
    private final TlsFiles files;
    private final Predicate<X509Certificate> isOwn;
    private final Predicate<X509Certificate> isNode;

    /** Creates a manager that rejects a trusted server unless {@code isNode} accepts it. */
    ReloadingTrustManager(
            TlsFiles files, Predicate<X509Certificate> isOwn, Predicate<X509Certificate> isNode) {
        this.files = files;
        this.isOwn = isOwn;
        this.isNode = isNode;
    }

    TlsFiles files() {
        return files;
    }

    /**
     * Skips the host name check for a server that proves that it has this process's private key. A
     * node connects to itself at its listen address, which its certificate need not contain.
     */
    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        if (isOwn.test(chain[0])) {
            delegate().checkServerTrusted(chain, authType);
        } else {
            delegate().checkServerTrusted(chain, authType, engine);
        }
        checkServer(chain);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        delegate().checkServerTrusted(chain, authType, socket);
        checkServer(chain);
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String authType)
            throws CertificateException {
        delegate().checkServerTrusted(chain, authType);
        checkServer(chain);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, SSLEngine engine)
            throws CertificateException {
        delegate().checkClientTrusted(chain, authType, engine);
        files.checkSeparation(chain, false);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType, Socket socket)
            throws CertificateException {
        delegate().checkClientTrusted(chain, authType, socket);
        files.checkSeparation(chain, false);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String authType)
            throws CertificateException {
        delegate().checkClientTrusted(chain, authType);
        files.checkSeparation(chain, false);
    }

    /**
     * Names no CA. Netty reads the list only once, and after a CA rotation an outdated list would
     * make clients withhold their certificates.
     */
    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return new X509Certificate[0];
    }

    private void checkServer(X509Certificate[] chain) throws CertificateException {
        files.checkSeparation(chain, true);
        if (!isNode.test(chain[0])) {
            throw new NotANodeException(chain[0]);
        }
    }

    private X509ExtendedTrustManager delegate() {
        return files.reload().trustManager();
    }
}
