package io.flaredb.cli.monitor;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;

/** Sends GET requests to the HTTP port of a server. */
final class HttpProbe {
    private HttpProbe() {}

    /** Returns the status code, a space and the body. */
    static String get(String address, String path) throws IOException {
        return get(
                (HttpURLConnection)
                        URI.create("http://" + address + path).toURL().openConnection());
    }

    static String get(HttpURLConnection connection) throws IOException {
        connection.setReadTimeout(60_000);
        int status = connection.getResponseCode();
        try (InputStream body =
                status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            return status + " " + new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
