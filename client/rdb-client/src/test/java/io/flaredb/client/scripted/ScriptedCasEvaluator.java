package io.flaredb.client.scripted;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.proto.kv.CasBatchRequest;
import io.flaredb.proto.kv.CasBatchResponse;
import io.flaredb.proto.kv.CasBatchVersions;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.Conflict;
import io.flaredb.proto.kv.Swapped;
import java.util.Map;

/** Applies compare-and-swap operations to the data of a scripted store. */
final class ScriptedCasEvaluator {
    private ScriptedCasEvaluator() {}

    static CompareAndSwapResponse swap(
            Map<Bytes, VersionedValue> cas, CompareAndSwapRequest request) {
        Bytes key = KvMessageMapper.toBytes(request.getKey());
        VersionedValue current = cas.get(key);
        long version = current == null ? 0 : current.version();
        if (version == request.getExpectedVersion()) {
            cas.put(
                    key,
                    new VersionedValue(version + 1, KvMessageMapper.toBytes(request.getValue())));
            return CompareAndSwapResponse.newBuilder()
                    .setSwapped(Swapped.newBuilder().setVersion(version + 1))
                    .build();
        }
        Conflict.Builder conflict = Conflict.newBuilder().setCurrentVersion(version);
        if (current != null) {
            conflict.setCurrentValue(KvMessageMapper.toProto(current.value()));
        }
        return CompareAndSwapResponse.newBuilder().setConflict(conflict).build();
    }

    /** Returns the response to a duplicate request. */
    static CompareAndSwapResponse withoutValue(CompareAndSwapResponse first) {
        CompareAndSwapResponse.Builder duplicate = first.toBuilder();
        if (duplicate.hasConflict()) {
            duplicate.getConflictBuilder().clearCurrentValue().setValueOmitted(true);
        }
        return duplicate.build();
    }

    static CasBatchResponse batch(Map<Bytes, VersionedValue> cas, CasBatchRequest request) {
        CasBatchVersions.Builder before = CasBatchVersions.newBuilder();
        CasBatchVersions.Builder after = CasBatchVersions.newBuilder();
        boolean asExpected = true;
        for (CasOperation operation : request.getOperationsList()) {
            VersionedValue current = cas.get(KvMessageMapper.toBytes(operation.getKey()));
            long version = current == null ? 0 : current.version();
            before.addVersions(version);
            asExpected &= version == operation.getExpectedVersion();
        }
        if (!asExpected) {
            return CasBatchResponse.newBuilder().setConflict(before).build();
        }
        for (CasOperation operation : request.getOperationsList()) {
            Bytes key = KvMessageMapper.toBytes(operation.getKey());
            long version = operation.getExpectedVersion();
            if (operation.hasSwap()) {
                version++;
                cas.put(
                        key,
                        new VersionedValue(version, KvMessageMapper.toBytes(operation.getSwap())));
            } else if (operation.hasDelete()) {
                version = 0;
                cas.remove(key);
            }
            after.addVersions(version);
        }
        return CasBatchResponse.newBuilder().setSwapped(after).build();
    }
}
