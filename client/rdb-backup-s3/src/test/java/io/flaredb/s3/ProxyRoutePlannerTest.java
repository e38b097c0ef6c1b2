package io.flaredb.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.RequestRejectedException;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.hc.client5.http.protocol.HttpClientContext;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.HttpHost;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ProxyRoutePlannerTest {
    @ParameterizedTest
    @CsvSource({
        "https, HTTPS_PROXY=http://a:1/,                   http://a:1",
        "https, HTTPS_PROXY=a:1 https_proxy=b:2,           http://b:2",
        "https, HTTPS_PROXY=a:1 https_proxy=,              http://a:1",
        "https, HTTPS_PROXY=my_proxy,                      http://my_proxy:80",
        "https, HTTPS_PROXY=HTTPS://a,                     https://a:443",
        "https, HTTPS_PROXY=[::1]:1,                       http://[::1]:1",
        "https, HTTPS_PROXY=http://me:p@s/s#%@a:1,         http://a:1",
        "https, HTTPS_PROXY=a:1 no_proxy=s3.corp.test:443, null",
        "https, HTTP_PROXY=socks5://a:1,                   null",
        "http,  HTTP_PROXY=a:1 HTTPS_PROXY=b:2,            http://a:1",
        "http,  HTTPS_PROXY=a:1,                           null"
    })
    void selectsTheProxyOfTheScheme(String scheme, String variables, String expected)
            throws HttpException {
        assertThat(proxy(scheme, variables)).isEqualTo(expected);
    }

    @ParameterizedTest
    @ValueSource(strings = {"socks5://me:hidden@a:1", "me:hidden", "http://a:70000", "http://"})
    void rejectsAnInvalidProxyWithoutQuotingIt(String url) {
        assertThatThrownBy(() -> proxy("https", "HTTPS_PROXY=" + url))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageStartingWith("HTTPS_PROXY is invalid")
                .hasMessageNotContaining("hidden");
    }

    private static String proxy(String scheme, String variables) throws HttpException {
        Map<String, String> environment =
                Stream.of(variables.split(" "))
                        .map(variable -> variable.split("=", 2))
                        .collect(Collectors.toMap(parts -> parts[0], parts -> parts[1]));
        return String.valueOf(
                new ProxyRoutePlanner(environment)
                        .determineRoute(
                                new HttpHost(scheme, "s3.corp.test"), HttpClientContext.create())
                        .getProxyHost());
    }
}
