package io.flaredb.rpc.bytes;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;

/** Converts keys and values for protobuf messages. */
public final class ByteStrings {
    private ByteStrings() {}

    /** Shares the array, which neither type modifies. */
    public static ByteString toProto(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }

    /** Copies a field, so that the result does not retain the field's message. */
    public static Bytes toBytes(ByteString field) {
        return Bytes.wrap(field.toByteArray());
    }

    /** Copies the bounds of a range. An empty end means that the range has no end. */
    public static KeyRange toRange(ByteString start, ByteString end) {
        return new KeyRange(toBytes(start), toBytes(end));
    }
}
