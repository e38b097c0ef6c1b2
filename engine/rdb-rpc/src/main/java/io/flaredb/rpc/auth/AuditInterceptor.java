package io.flaredb.rpc.auth;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.RegionError;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * Records the calls of {@link AccessRule#ADMIN} RPCs in the audit log, with or without TLS. It must
 * receive decoded requests. Thread-safe.
 */
public final class AuditInterceptor implements ServerInterceptor {
    /** The hash of a token, and the fields that say nothing about an action. */
    private static final Set<String> OMITTED_FIELDS = Set.of("sha256", "cluster_id", "request_id");

    private static final int MAX_ELEMENTS = 16;
    private static final int MAX_STRING_CHARS = 260;

    private final AuditLog audit;

    public AuditInterceptor(AuditLog audit) {
        this.audit = audit;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        // Key-value requests contain stored values, and stores forward them at a high rate.
        if (AccessRule.of(call.getMethodDescriptor()) != AccessRule.ADMIN
                || FlareKvInternalGrpc.SERVICE_NAME.equals(
                        call.getMethodDescriptor().getServiceName())) {
            return next.startCall(call, headers);
        }
        AuditedCall<Q, R> audited = new AuditedCall<>(call);
        return new SimpleForwardingServerCallListener<>(next.startCall(audited, headers)) {
            @Override
            public void onMessage(Q request) {
                audited.start((Message) request);
                super.onMessage(request);
            }

            @Override
            public void onCancel() {
                audited.finish(
                        Status.CANCELLED.withDescription(
                                "the call ended before the action, which may still complete"));
                super.onCancel();
            }
        };
    }

    /** Lists the fields of a request. It includes default values, such as an empty prefix. */
    static String describe(Message message) {
        StringJoiner fields = new StringJoiner(" ");
        for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
            if (!OMITTED_FIELDS.contains(field.getName())
                    && (!field.hasPresence() || message.hasField(field))) {
                fields.add(field.getName() + "=" + describeValue(message.getField(field)));
            }
        }
        return fields.toString();
    }

    private static String describeValue(Object value) {
        return switch (value) {
            case Message nested -> "{" + describe(nested) + "}";
            case ByteString bytes -> Bytes.wrap(bytes.toByteArray()).toString();
            case String text ->
                    '"'
                            + text.substring(0, Math.min(text.length(), MAX_STRING_CHARS))
                                    .replace("\"", "\\\"")
                            + '"';
            case Long number -> Long.toUnsignedString(number);
            case List<?> list -> {
                StringJoiner elements = new StringJoiner(", ", "[", "]");
                list.stream()
                        .limit(MAX_ELEMENTS)
                        .forEach(each -> elements.add(describeValue(each)));
                if (list.size() > MAX_ELEMENTS) {
                    elements.add("and " + (list.size() - MAX_ELEMENTS) + " more");
                }
                yield elements.toString();
            }
            default -> value.toString();
        };
    }

    private final class AuditedCall<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private final CallerIdentity caller;
        private final String operation;

        /** Not null between the request and the result. */
        private final AtomicReference<@Nullable String> arguments = new AtomicReference<>();

        AuditedCall(ServerCall<Q, R> call) {
            super(call);
            caller =
                    CallerIdentity.current()
                            .from(call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR));
            operation = AccessInterceptor.operationOf(call.getMethodDescriptor());
        }

        void start(Message request) {
            String described = describe(request);
            if (arguments.compareAndSet(null, described)) {
                audit.started(caller, operation, described);
            }
        }

        void finish(Status result) {
            String described = arguments.getAndSet(null);
            if (described != null) {
                audit.finished(caller, operation, described, result);
            }
        }

        /** A region rejects a request with an OK status and an error in the response. */
        @Override
        public void sendMessage(R response) {
            for (Object field : ((Message) response).getAllFields().values()) {
                if (field instanceof RegionError error) {
                    finish(
                            Status.UNAVAILABLE.withDescription(
                                    "region error "
                                            + error.getKindCase().name().toLowerCase(Locale.ROOT)));
                }
            }
            super.sendMessage(response);
        }

        @Override
        public void close(Status status, Metadata trailers) {
            finish(status);
            super.close(status, trailers);
        }
    }
}
