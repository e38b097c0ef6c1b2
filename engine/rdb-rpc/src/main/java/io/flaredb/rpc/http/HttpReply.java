package io.flaredb.rpc.http;

import io.grpc.Status;

/** The response to an HTTP request. The body is sent as UTF-8. */
public record HttpReply(int status, String contentType, String body) {
    /** Returns a plain text response that ends with a line break. */
    public static HttpReply text(int status, String text) {
        return new HttpReply(status, "text/plain; charset=utf-8", text + "\n");
    }

    /** Returns a response in the text format of Prometheus. */
    public static HttpReply metrics(String text) {
        return new HttpReply(200, "text/plain; version=0.0.4; charset=utf-8", text);
    }

    /** Returns the response to a request for which {@link HttpCall#authenticate} has failed. */
    public static HttpReply unauthenticated(Status status) {
        return text(
                status.getCode() == Status.Code.UNAVAILABLE ? 503 : 401,
                String.valueOf(status.getDescription()));
    }
}
