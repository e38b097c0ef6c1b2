package io.flaredb.it.overload;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.OneofDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import io.flaredb.it.overload.KeyGroup.Api;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;

/**
 * Generates one request from its protobuf descriptor, so that new methods and options need no
 * change here. The names of the fields select values that are usually valid and refer to the {@link
 * OversizedData}.
 */
final class RequestGenerator {
    /** What the requests may destroy. Each stage leaves less data for the next. */
    enum Stage {
        PRESERVE,
        OVERWRITE,
        COMPACT
    }

    private static final Pattern DESTRUCTIVE =
            Pattern.compile("Put|Delete|KeyValue|Revoke|Unlock|Resign|Proclaim");
    private static final int MAX_DEPTH = 5;

    private final Random random;
    private final OversizedData data;
    private final Api api;
    private final Stage stage;
    private final RegionContext context;
    private final KeyGroup group;

    /** Whether the elements of a list have the same options, which multiplies their cost. */
    private final boolean uniform;

    /** Whether the request covers all large values as they were loaded, with most flags set. */
    private final boolean extreme;

    private int nextKey;
    private long remainingBytes;

    RequestGenerator(
            long seed,
            OversizedData data,
            Api api,
            Stage stage,
            RegionContext context,
            boolean extreme) {
        this.extreme = extreme;
        this.random = new Random(seed);
        this.data = data;
        this.api = api;
        this.stage = stage;
        this.context = context;
        this.group =
                extreme
                        ? KeyGroup.LARGE_VALUES
                        : pick(
                                random,
                                KeyGroup.LONG_KEYS,
                                pick(random, KeyGroup.values()),
                                pick(random, KeyGroup.values()));
        this.uniform = random.nextInt(4) > 0;
        this.nextKey = random.nextInt(group.size(api));
        this.remainingBytes = api.valueBytes;
    }

    @SafeVarargs
    static <T> T pick(Random random, T... choices) {
        return choices[random.nextInt(choices.length)];
    }

    Message generate(Descriptor type) {
        return message(type, random, 0);
    }

    /** Returns the body of a request to the web console. */
    String consoleRequest() {
        Base64.Encoder base64 = Base64.getEncoder();
        return "{\"raw\":%b,\"prefix\":\"%s\",\"key\":\"%s\",\"id\":\"%s\",\"version\":\"0\",\"value\":\"\"}"
                .formatted(
                        random.nextBoolean(),
                        base64.encodeToString(group.prefix().getBytes(StandardCharsets.UTF_8)),
                        base64.encodeToString(
                                group.key(api, nextKey).getBytes(StandardCharsets.UTF_8)),
                        data.lease());
    }

    private Message message(Descriptor type, Random options, int depth) {
        if (type == RegionContext.getDescriptor()) {
            return context;
        }
        if (type == RequestId.getDescriptor()) {
            return depth > 1 || options.nextBoolean()
                    ? RequestId.getDefaultInstance()
                    : RequestId.newBuilder()
                            .setClientId(random.nextLong())
                            .setSequence(1)
                            .setLowestInFlight(1)
                            .setSessionStartMs(System.currentTimeMillis())
                            .build();
        }
        remainingBytes -= 100; // also limits the number of fields
        List<FieldDescriptor> fields = new ArrayList<>(type.getFields());
        for (OneofDescriptor oneof : type.getRealOneofs()) {
            fields.removeAll(oneof.getFields());
            fields.add(
                    oneof.getField(
                            options.nextInt(type.getName().equals("WatchRequest") ? 20 : 2) > 0
                                    ? 0
                                    : options.nextInt(oneof.getFieldCount())));
        }
        boolean isDestructive =
                DESTRUCTIVE.matcher(type.getName()).find()
                        || fields.stream()
                                .anyMatch(field ->
                                        List.of("put", "remove").contains(field.getName()));
        KeyGroup keys = stage == Stage.PRESERVE && isDestructive ? KeyGroup.SCRATCH : group;
        Target target = new Target(keys, range(type, keys, options));
        Message.Builder message = DynamicMessage.newBuilder(type);
        for (FieldDescriptor field : fields) {
            if (field.isRepeated()) {
                addElements(message, field, target, options, depth);
            } else if (field.getJavaType() != FieldDescriptor.JavaType.MESSAGE
                    || field.getContainingOneof() != null
                    || !field.getName().equals("expiry")
                    || options.nextInt(4) == 0) {
                message.setField(field, value(field, target, options, depth));
            }
        }
        for (FieldDescriptor field : fields) {
            if (field.getName().startsWith("ignore_") && message.hasField(field)) {
                message.clearField(type.findFieldByName(field.getName().replace("ignore_", "")));
            }
        }
        return message.build();
    }

    /**
     * The keys of one message. The range is empty for a single key, and otherwise has two bounds.
     */
    private record Target(KeyGroup keys, List<String> range) {}

    private List<String> range(Descriptor type, KeyGroup keys, Random options) {
        if (type.findFieldByName("end_key") == null
                && (type.findFieldByName("range_end") == null
                        || (!extreme && options.nextInt(5) == 0))) {
            return List.of();
        }
        if (type.getName().equals("ScannedRange") || (!extreme && options.nextInt(3) == 0)) {
            int first = nextKey % keys.size(api);
            int count = pick(options, 1, 2, 16);
            nextKey += count;
            return List.of(keys.bound(first), keys.bound(first + count));
        }
        boolean all = !extreme && !type.getName().contains("Delete") && options.nextInt(4) == 0;
        String prefix = all ? KeyGroup.USER_PREFIX : keys.prefix();
        return List.of(prefix, prefix + "~");
    }

    private void addElements(
            Message.Builder message,
            FieldDescriptor field,
            Target target,
            Random options,
            int depth) {
        int count =
                api == Api.ETCD
                        ? pick(options, 0, 1, 1, 2, 16, depth == 0 ? 100 : 8)
                        : Math.min(group.size(api), pick(options, 1, 150, 1_000, 1_000, 10_000));
        if (field.getJavaType() == FieldDescriptor.JavaType.ENUM) {
            count = pick(options, 0, 0, 1);
        }
        long seed = options.nextLong();
        for (int i = 0; i < count && remainingBytes > 0 && depth < MAX_DEPTH; i++) {
            message.addRepeatedField(
                    field, value(field, target, uniform ? new Random(seed) : options, depth));
        }
    }

    private Object value(FieldDescriptor field, Target target, Random options, int depth) {
        return switch (field.getJavaType()) {
            case MESSAGE -> message(field.getMessageType(), options, depth + 1);
            case BOOLEAN ->
                    field.getName().matches("ignore_.*|count_only")
                            ? !extreme && options.nextInt(5) == 0
                            : extreme || options.nextBoolean();
            case ENUM ->
                    options.nextBoolean()
                            ? field.getEnumType().getValues().getFirst()
                            : pick(options, field.getEnumType().getValues().toArray());
            case INT -> pick(options, 1, 1_000, 10_000);
            case LONG -> number(field, target.keys(), options);
            case BYTE_STRING -> {
                ByteString bytes = bytes(field.getName(), target, options);
                remainingBytes -= bytes.size();
                yield bytes;
            }
            case STRING, FLOAT, DOUBLE -> field.getDefaultValue();
        };
    }

    private long number(FieldDescriptor field, KeyGroup keys, Random options) {
        long past = options.nextLong(1, data.revision());
        String type = field.getContainingType().getName();
        if (type.equals("CompactionRequest")) {
            return stage == Stage.COMPACT ? past : 1;
        }
        return switch (field.getName()) {
            case "revision", "start_revision" ->
                    extreme
                            ? data.revision()
                            : pick(
                                    options,
                                    0L,
                                    0L,
                                    past,
                                    past,
                                    data.revision() - 1,
                                    data.revision());
            case "ID" -> keys.ordinal() + 1;
            case "lease" ->
                    type.equals("PutRequest") && options.nextBoolean()
                            ? 0
                            : 1 + options.nextInt(OversizedData.ETCD_LEASES);
            case "TTL", "ttl_ms", "lifetime_ms" -> pick(options, 1_000, 600_000);
            case "id", "handle_id" -> random.nextLong();
            case "expected_version" -> stage == Stage.PRESERVE ? 0 : options.nextInt(2);
            default -> options.nextInt(12) == 0 ? pick(options, 1L, past) : 0;
        };
    }

    /** Only a stored etcd key has a maximum length. */
    private String excess(KeyGroup keys, Random options) {
        return api == Api.ETCD && keys == KeyGroup.LONG_KEYS && options.nextInt(8) == 0
                ? "k".repeat(1 << 20)
                : "";
    }

    private ByteString bytes(String field, Target target, Random options) {
        KeyGroup keys = target.keys();
        List<String> range = target.range();
        return switch (field) {
            case "key", "keys", "start_key" ->
                    ByteString.copyFromUtf8(
                            range.isEmpty()
                                    ? keys.key(api, nextKey++ % keys.size(api))
                                            + excess(keys, options)
                                    : range.getFirst());
            case "range_end", "end_key" ->
                    ByteString.copyFromUtf8(range.isEmpty() ? "" : range.getLast());
            case "name" -> ByteString.copyFromUtf8(KeyGroup.USER_PREFIX + keys.name());
            case "lease_id", "lease_ids" ->
                    ByteString.copyFrom(
                            keys == KeyGroup.SCRATCH
                                    ? new byte[16]
                                    : data.lease().bytes().unsafeArray());
            case "id_prefix" -> ByteString.copyFrom(new byte[Long.BYTES]);
            default ->
                    ByteString.copyFrom(
                            new byte
                                    [Math.clamp(
                                            remainingBytes,
                                            0,
                                            pick(options, 0, 0, 0, 100, 100, api.valueBytes))]);
        };
    }
}
