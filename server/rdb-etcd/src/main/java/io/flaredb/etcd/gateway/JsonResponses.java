package io.flaredb.etcd.gateway;

import com.google.gson.JsonObject;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.handler.codec.http.HttpResponseStatus;
import java.nio.charset.StandardCharsets;
import java.util.Objects;

/**
 * Encodes errors as grpc-gateway does. etcd 3.5 and 3.6 use different versions of it, so an error
 * has the fields of both.
 */
final class JsonResponses {

    private JsonResponses() {}

    static ByteBuf error(Status status, boolean inStream) {
        String text = Objects.requireNonNullElse(status.getDescription(), status.getCode().name());
        JsonObject fields = new JsonObject();
        fields.addProperty("code", status.getCode().value());
        fields.addProperty("message", text);
        if (!inStream) {
            fields.addProperty("error", text);
            return utf8(fields.toString());
        }
        fields.addProperty("grpc_code", status.getCode().value());
        fields.addProperty("http_code", httpStatusOf(status).code());
        fields.addProperty("http_status", httpStatusOf(status).reasonPhrase());
        return utf8("{\"error\":" + fields + "}\n");
    }

    static ByteBuf utf8(String text) {
        return Unpooled.wrappedBuffer(text.getBytes(StandardCharsets.UTF_8));
    }

    static HttpResponseStatus httpStatusOf(Status status) {
        return switch (status.getCode()) {
            case OK -> HttpResponseStatus.OK;
            case INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE ->
                    HttpResponseStatus.BAD_REQUEST;
            case UNAUTHENTICATED -> HttpResponseStatus.UNAUTHORIZED;
            case PERMISSION_DENIED -> HttpResponseStatus.FORBIDDEN;
            case NOT_FOUND -> HttpResponseStatus.NOT_FOUND;
            case CANCELLED -> HttpResponseStatus.REQUEST_TIMEOUT;
            case ALREADY_EXISTS, ABORTED -> HttpResponseStatus.CONFLICT;
            case RESOURCE_EXHAUSTED -> HttpResponseStatus.TOO_MANY_REQUESTS;
            case UNKNOWN, INTERNAL, DATA_LOSS -> HttpResponseStatus.INTERNAL_SERVER_ERROR;
            case UNIMPLEMENTED -> HttpResponseStatus.NOT_IMPLEMENTED;
            case UNAVAILABLE -> HttpResponseStatus.SERVICE_UNAVAILABLE;
            case DEADLINE_EXCEEDED -> HttpResponseStatus.GATEWAY_TIMEOUT;
        };
    }
}
