package io.flaredb.client.spi;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.KeyValue;
import io.flaredb.client.VersionedEntry;
import io.flaredb.proto.meta.Region;

/** The API's values to and from protobuf. */
public final class KvMessageMapper {
    private KvMessageMapper() {}

    /** Not a copy: both are immutable. */
    public static ByteString toProto(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }

    public static Bytes toBytes(ByteString wire) {
        return wire.isEmpty() ? Bytes.EMPTY : Bytes.wrap(wire.toByteArray());
    }

    public static KeyRange toRange(Region region) {
        return new KeyRange(toBytes(region.getStartKey()), toBytes(region.getEndKey()));
    }

    public static io.flaredb.proto.kv.KeyValue toProto(KeyValue entry) {
        return io.flaredb.proto.kv.KeyValue.newBuilder()
                .setKey(toProto(entry.key()))
                .setValue(toProto(entry.value()))
                .build();
    }

    public static KeyValue toEntry(io.flaredb.proto.kv.KeyValue wire) {
        return new KeyValue(toBytes(wire.getKey()), toBytes(wire.getValue()));
    }

    public static VersionedEntry toEntry(io.flaredb.proto.kv.VersionedEntry wire) {
        return new VersionedEntry(
                toBytes(wire.getKey()), wire.getVersion(), toBytes(wire.getValue()));
    }
}
