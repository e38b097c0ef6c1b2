package io.flaredb.it.simulation.etcd;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.ResponseHeader;
import io.grpc.Status;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The outcome of a request, in a form that can be compared.
 *
 * @param response has only the revision in its header; null after an error
 * @param error the code and the description; empty after a success
 */
record Reply(@Nullable Message response, String error) {
    static Reply of(Message response) {
        var field = response.getDescriptorForType().findFieldByName("header");
        long revision = ((ResponseHeader) response.getField(field)).getRevision();
        return new Reply(response.toBuilder().setField(field, header(revision)).build(), "");
    }

    static Reply of(Status error) {
        return new Reply(null, error.getCode() + " " + error.getDescription());
    }

    static Reply of(EtcdError error) {
        return of(error.status());
    }

    static ResponseHeader header(long revision) {
        return ResponseHeader.newBuilder().setRevision(revision).build();
    }

    /** Formats a message for the trace, without the padding of its values. */
    static String describe(Message message) {
        return TextFormat.shortDebugString(withoutPadding(message));
    }

    private static Message withoutPadding(Message message) {
        Message.Builder copy =
                message.newBuilderForType().setUnknownFields(message.getUnknownFields());
        message.getAllFields().forEach((field, value) -> copy.setField(field, shorten(value)));
        return copy.build();
    }

    private static Object shorten(Object value) {
        return switch (value) {
            case ByteString bytes -> bytes.substring(0, Math.min(bytes.size(), 8));
            case Message nested -> withoutPadding(nested);
            case List<?> list -> list.stream().map(Reply::shorten).toList();
            default -> value;
        };
    }

    @Override
    public String toString() {
        return response == null ? error : describe(response);
    }
}
