package io.flaredb.proto.kv;

import com.google.common.hash.Funnels;
import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Hashes a write, so that a region can distinguish a retry from another write under the same
 * request ID. The hash is stored, so it must not change between releases.
 */
public final class WriteFingerprint {
    /** The fields that do not change what a request writes. A retry may change them. */
    private static final Set<String> IGNORED =
            Set.of("context", "request_id", "priority", "want_current_value");

    private static final Map<Descriptor, List<FieldDescriptor>> IGNORED_BY_TYPE =
            new ConcurrentHashMap<>();

    private WriteFingerprint() {}

    /** Returns the ID of a request with the request's fingerprint, which is never 0. */
    public static RequestId addTo(RequestId id, KvMethod<?, ?> method, Message request) {
        Message.Builder content = request.toBuilder();
        IGNORED_BY_TYPE
                .computeIfAbsent(request.getDescriptorForType(), WriteFingerprint::ignoredFields)
                .forEach(content::clearField);
        Hasher hasher =
                Hashing.murmur3_128()
                        .newHasher()
                        .putLong(id.getNonce())
                        .putBytes(method.name().getBytes(StandardCharsets.UTF_8));
        try {
            content.build().writeTo(Funnels.asOutputStream(hasher));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return id.toBuilder().setFingerprint(hasher.hash().asLong() | 1).build();
    }

    private static List<FieldDescriptor> ignoredFields(Descriptor type) {
        return type.getFields().stream()
                .filter(field -> IGNORED.contains(field.getName()))
                .toList();
    }
}
