package io.flaredb.rpc.http;

/** The response to an HTTP request. The body is sent as UTF-8. */
public record HttpReply(int status, String contentType, String body) {
    /** Returns a plain text response that ends with a line break. */
    public static HttpReply text(int status, String text) {
        return new HttpReply(status, "text/plain; charset=utf-8", text + "\n");
    }
}
