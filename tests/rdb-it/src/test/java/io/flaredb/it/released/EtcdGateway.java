package io.flaredb.it.released;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;

/** Calls the etcd API as JSON, which needs no generated class of a particular release. */
final class EtcdGateway implements AutoCloseable {
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final String address;

    EtcdGateway(String address) {
        this.address = address;
    }

    /** Returns the response, which may describe an error. */
    CompletableFuture<JsonObject> send(String path, String body) {
        HttpRequest request =
                HttpRequest.newBuilder(URI.create("http://" + address + "/v3/" + path))
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build();
        return http.sendAsync(request, HttpResponse.BodyHandlers.ofString())
                .thenApply(response -> JsonParser.parseString(response.body()).getAsJsonObject());
    }

    /** Returns the response, or throws if it describes an error. */
    JsonObject call(String path, String body) {
        JsonObject response = send(path, body).join();
        if (response.has("code")) {
            throw new IllegalStateException(path + " failed: " + response);
        }
        return response;
    }

    /** Writes a key and returns the new revision. */
    long put(String key, String value) {
        return revisionOf(call("kv/put", "{" + entry(key, value) + "}"));
    }

    static long revisionOf(JsonObject response) {
        return response.getAsJsonObject("header").get("revision").getAsLong();
    }

    static String entry(String key, String value) {
        return "\"key\":\"%s\",\"value\":\"%s\"".formatted(base64(key), base64(value));
    }

    /** Returns the fields that select the keys below {@code directory/}. */
    static String below(String directory) {
        return "\"key\":\"%s\",\"range_end\":\"%s\""
                .formatted(base64(directory + "/"), base64(directory + "0"));
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }

    @Override
    public void close() {
        http.shutdownNow();
    }
}
