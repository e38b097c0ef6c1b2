package io.flaredb.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;

/** Converts keys and values for protobuf messages. */
public final class ByteStrings {
    private ByteStrings() {}

    /** Shares the array, which neither type modifies. */
    public static ByteString toProto(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }
}
