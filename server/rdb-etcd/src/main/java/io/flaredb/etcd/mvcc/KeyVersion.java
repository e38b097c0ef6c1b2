package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeyValue;

/**
 * The state of an existing key at some position.
 *
 * @param change the put that produced it. It may lack the value; see {@link MvccReader#value}.
 */
public record KeyVersion(ByteString key, KeyChange change) {
    /**
     * Half the size of the objects of an entry, because a response takes twice its size in memory.
     */
    private static final int OVERHEAD_BYTES = 128;

    /** Returns the approximate size of this version in a response. */
    public long sizeBytes(boolean withValue) {
        return OVERHEAD_BYTES + key.size() + (withValue ? change.getValueSize() : 0L);
    }

    /**
     * Returns the exact size of this version as a field of a response, without reading its value.
     */
    long encodedBytes(boolean withValue) {
        int valueBytes = withValue ? change.getValueSize() : 0;
        return fieldBytes(
                toKeyValue(ByteString.EMPTY).getSerializedSize()
                        + (valueBytes == 0 ? 0 : fieldBytes(valueBytes)));
    }

    /** A field number below 16 takes one byte. */
    private static int fieldBytes(int contentBytes) {
        return 1 + CodedOutputStream.computeUInt32SizeNoTag(contentBytes) + contentBytes;
    }

    public KeyValue toKeyValue(ByteString value) {
        return KeyValue.newBuilder()
                .setKey(key)
                .setCreateRevision(change.getCreateRevision())
                .setModRevision(change.getRevision())
                .setVersion(change.getVersion())
                .setValue(value)
                .setLease(change.getLease())
                .build();
    }
}
