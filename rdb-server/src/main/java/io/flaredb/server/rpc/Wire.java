package io.flaredb.server.rpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.proto.kv.CasBatchVersions;
import io.flaredb.proto.kv.Conflict;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.Swapped;
import io.flaredb.proto.kv.VersionedEntry;
import java.util.List;

/** What storage answers, as it travels. */
final class Wire {
    private Wire() {}

    /** Without a copy: {@code Bytes} never change. */
    static ByteString bytes(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }

    static KeyValue entry(io.flaredb.storage.RawEntry entry) {
        return KeyValue.newBuilder()
                .setKey(bytes(entry.key()))
                .setValue(bytes(entry.value()))
                .build();
    }

    static VersionedEntry entry(io.flaredb.storage.cas.CasEntry entry) {
        return VersionedEntry.newBuilder()
                .setKey(bytes(entry.key()))
                .setVersion(entry.version())
                .setValue(bytes(entry.value()))
                .build();
    }

    static Swapped swapped(CommandResult.Swapped swapped) {
        return Swapped.newBuilder().setVersion(swapped.version()).build();
    }

    static CasBatchVersions versions(List<Long> versions) {
        return CasBatchVersions.newBuilder().addAllVersions(versions).build();
    }

    static Conflict conflict(CommandResult.Conflict conflict, boolean withValue) {
        var wire = Conflict.newBuilder().setCurrentVersion(conflict.currentVersion());
        Bytes value = conflict.currentValue();
        if (withValue && value != null) {
            wire.setCurrentValue(bytes(value));
        }
        return wire.setValueOmitted(withValue && conflict.lacksValue()).build();
    }
}
