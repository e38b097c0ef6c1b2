package io.flaredb.s3;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.hc.client5.http.impl.auth.SystemDefaultCredentialsProvider;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;

/**
 * The HTTP clients for S3 and STS, one for each set of trusted CAs. Thread-safe.
 *
 * <p>They are never closed, because that resets their connections, which servers log as errors. A
 * daemon thread of the SDK closes idle connections after a minute. The SDK's smaller client, which
 * uses {@code URLConnection}, would lose a response that precedes the body of an upload.
 */
final class SharedHttpClients {
    /** A restore keeps a download open for each backup of a chain. The SDK's limit is 50. */
    private static final int MAX_CONNECTIONS = 1_000;

    private static final Map<Optional<CaBundle>, SdkHttpClient> CLIENTS = new ConcurrentHashMap<>();

    private SharedHttpClients() {}

    static SdkHttpClient of(AwsSettings settings) {
        return CLIENTS.computeIfAbsent(CaBundle.of(settings), SharedHttpClients::create);
    }

    private static SdkHttpClient create(Optional<CaBundle> trusted) {
        Apache5HttpClient.Builder http =
                Apache5HttpClient.builder()
                        .maxConnections(MAX_CONNECTIONS)
                        .proxyConfiguration(
                                ProxyConfiguration.builder()
                                        .useEnvironmentVariableValues(false)
                                        .useSystemPropertyValues(false)
                                        .build())
                        .httpRoutePlanner(new ProxyRoutePlanner(System.getenv()))
                        .credentialsProvider(new SystemDefaultCredentialsProvider());
        trusted.ifPresent(bundle -> http.tlsTrustManagersProvider(bundle::trustManagers));
        return http.build();
    }
}
