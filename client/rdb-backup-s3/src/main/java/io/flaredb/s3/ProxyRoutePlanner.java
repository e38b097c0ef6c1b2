package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.client.RequestRejectedException;
import java.net.URLDecoder;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.hc.client5.http.auth.UsernamePasswordCredentials;
import org.apache.hc.client5.http.impl.DefaultSchemePortResolver;
import org.apache.hc.client5.http.impl.auth.BasicScheme;
import org.apache.hc.client5.http.impl.routing.SystemDefaultRoutePlanner;
import org.apache.hc.client5.http.protocol.HttpClientContext;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpHost;
import org.apache.hc.core5.http.protocol.HttpContext;
import org.jspecify.annotations.Nullable;

/**
 * Selects the proxy of each request from the environment variables, as curl and the AWS CLI do. A
 * proxy in the JVM's system properties takes precedence.
 *
 * <p>The SDK's {@code ProxyConfiguration} cannot do this. It has one proxy for both schemes,
 * ignores a proxy without a scheme or a port, and does not match the domains in {@code NO_PROXY}.
 */
final class ProxyRoutePlanner extends SystemDefaultRoutePlanner {
    /** More lenient than {@code URI}, which rejects an unescaped password. */
    private static final Pattern PROXY =
            Pattern.compile(
                    """
                    (?ix) (?: (?<scheme>https?):// | (?!.*://) )
                    (?: (?<user>[^:]*) (?: :(?<password>.*) )? @ )?
                    (?: \\[ (?<address>[\\da-f:.]+) ] | (?<host>[\\w.-]+) )
                    (?: :(?<port>\\d{1,5}) )? /?
                    """);

    private final Map<String, String> environment;

    ProxyRoutePlanner(Map<String, String> environment) {
        super(null);
        this.environment = environment;
    }

    @Override
    protected @Nullable HttpHost determineProxy(HttpHost target, HttpContext context)
            throws HttpException {
        String scheme = target.getSchemeName();
        Optional<String> variable = findVariable(scheme + "_proxy");
        if (variable.isEmpty() || System.getProperty(scheme + ".proxyHost") != null) {
            return super.determineProxy(target, context);
        }
        NoProxyList exceptions =
                new NoProxyList(findVariable("no_proxy").map(this::valueOf).orElse(""));
        int port = DefaultSchemePortResolver.INSTANCE.resolve(target);
        return exceptions.contains(target.getHostName(), port)
                ? null
                : useProxy(variable.get(), context);
    }

    /** Returns the spelling that is set. Lower case takes precedence. */
    private Optional<String> findVariable(String name) {
        return Stream.of(name, name.toUpperCase(Locale.ROOT))
                .filter(spelling -> !valueOf(spelling).isEmpty())
                .findFirst();
    }

    private String valueOf(String variable) {
        return environment.getOrDefault(variable, "").strip();
    }

    /** Sends the credentials with the first request, because some proxies send no challenge. */
    private HttpHost useProxy(String variable, HttpContext context) {
        Matcher url = PROXY.matcher(valueOf(variable));
        if (!url.matches()) {
            throw invalid(variable);
        }
        String scheme = Objects.requireNonNullElse(url.group("scheme"), "http");
        int defaultPort = scheme.equalsIgnoreCase("https") ? 443 : 80;
        int port = url.group("port") == null ? defaultPort : Integer.parseInt(url.group("port"));
        if (port == 0 || port > 65_535) {
            throw invalid(variable);
        }
        String host = Objects.requireNonNullElse(url.group("host"), url.group("address"));
        HttpHost proxy = new HttpHost(scheme, host, port);
        if (url.group("user") != null) {
            String password = Objects.requireNonNullElse(url.group("password"), "");
            BasicScheme basic = new BasicScheme();
            basic.initPreemptive(
                    new UsernamePasswordCredentials(
                            decode(url.group("user")), decode(password).toCharArray()));
            HttpClientContext.cast(context).resetAuthExchange(proxy, basic);
        }
        return proxy;
    }

    /** Decodes only percent escapes. A plus sign and a stray percent sign stand for themselves. */
    private static String decode(String text) {
        return URLDecoder.decode(
                text.replaceAll("%(?!\\p{XDigit}{2})", "%25").replace("+", "%2B"), UTF_8);
    }

    /** Omits the value, which can contain a password. */
    private static RequestRejectedException invalid(String variable) {
        return new RequestRejectedException(
                variable + " is invalid; it must be [http[s]://][USER:PASSWORD@]HOST[:PORT]");
    }
}
