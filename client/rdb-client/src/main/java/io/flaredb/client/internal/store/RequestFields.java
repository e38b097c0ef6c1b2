package io.flaredb.client.internal.store;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;

/**
 * Reads and replaces the fields that have the same name in all key-value requests, so that
 * forwarding needs no code for each single-key operation.
 */
final class RequestFields {
    private RequestFields() {}

    static Bytes key(Object request) {
        if (request instanceof SnapshotOpenRequest || request instanceof SnapshotUpdateRequest) {
            return KvMessageMapper.toBytes((ByteString) get(request, "start_key"));
        }
        return KvMessageMapper.toBytes((ByteString) get(request, "key"));
    }

    static RequestId requestId(Object request) {
        return (RequestId) get(request, "request_id");
    }

    static <Q> Q withContext(Q request, RegionContext context) {
        return with(request, "context", context);
    }

    static <Q> Q withRequestId(Q request, RequestId id) {
        return with(request, "request_id", id);
    }

    private static Object get(Object request, String name) {
        Message message = (Message) request;
        return message.getField(field(message, name));
    }

    @SuppressWarnings("unchecked") // the builder comes from the request
    private static <Q> Q with(Q request, String name, Message value) {
        Message message = (Message) request;
        return (Q) message.toBuilder().setField(field(message, name), value).build();
    }

    private static FieldDescriptor field(Message message, String name) {
        return message.getDescriptorForType().findFieldByName(name);
    }
}
