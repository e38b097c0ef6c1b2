package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.proto.ImportRead;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RenewedLeases;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.write.WriteStage;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Builds the operations of an import, which only administrators may send. */
final class ImportOperations {
    /** Leaves room for the jumps after restores. */
    private static final long MAX_REVISION = 1L << 62;

    private static final int PAGE_BYTES = 1 << 20;

    private ImportOperations() {}

    static ExtensionOperation step(
            ExtensionCall call, KeySpaceRequest request, WriteStage firstStage) {
        ImportStep step = request.getImportStep();

        if (step.getId() == 0 || step.getRevision() < 1 || step.getRevision() > MAX_REVISION) {
            throw new IllegalArgumentException(
                    "import has ID %d and revision %d; the ID must not be 0, and the revision must be between 1 and 2^62"
                            .formatted(step.getId(), step.getRevision()));
        }
        ImportedKeys keys = step.getKeys();
        if (keys.getFirstOrdinal() < 0
                || keys.getFirstOrdinal() >= Integer.MAX_VALUE - keys.getKvsCount()) {
            throw new IllegalArgumentException(
                    "import has too many keys; the maximum is " + (Integer.MAX_VALUE - 1));
        }
        keys.getKvsList().forEach(entry -> check(entry, step.getRevision()));
        PolicyValidator.checkImported(step.getFinish());
        return new ExtensionOperation.Update(
                ExtensionOperation.Permissions.ADMIN,
                new Command.Extension(
                        call.namespace(),
                        Command.Extension.Kind.WRITE,
                        true,
                        Bytes.wrap(call.payload().toByteArray())),
                firstStage,
                result -> ByteStrings.toProto(result.retained()),
                AdminActions.auditOf(request, call));
    }

    private static void check(KeyValue entry, long revision) {
        KeySpaceLayout.checkKeyLength(entry.getKey());
        if (entry.getKey().isEmpty()
                || entry.getVersion() < 1
                || entry.getModRevision() < 1
                || entry.getModRevision() > revision) {
            throw new IllegalArgumentException(
                    "entry has version %d and mod revision %d; it must have a key, and have existed at revision %d"
                            .formatted(entry.getVersion(), entry.getModRevision(), revision));
        }
    }

    static ExtensionOperation read(StorageEngine engine, ExtensionCall call, ImportRead request) {

        KeySpaceLayout layout = new KeySpaceLayout(call.namespace());
        return new ExtensionOperation.Query(
                ExtensionOperation.Permissions.ADMIN,
                (_, _) ->
                        engine.extensions()
                                .atSnapshot(snapshot ->
                                        read(new MvccReader(snapshot, layout), request)
                                                .build()
                                                .toByteString()));
    }

    private static KeySpaceResponse.Builder read(MvccReader reader, ImportRead request) {
        if (request.getLeaseIdsCount() > 0) {
            RenewedLeases.Builder ttls = RenewedLeases.newBuilder();
            for (long id : request.getLeaseIdsList()) {
                LeaseRecord lease = reader.liveLease(id);
                ttls.addTtls(
                        lease == null ? 0 : TimeUnit.MILLISECONDS.toSeconds(lease.ttlMillis()));
            }
            return KeySpaceResponse.newBuilder().setRenewedLeases(ttls);
        }
        var range =
                RangeRequest.newBuilder()
                        .setKey(request.getStartKey())
                        .setRangeEnd(KeySpaceLayout.ZERO_BYTE)
                        .build();
        List<KeyValue> page =
                new RangeQuery(reader, range, ChangePosition.startOf(Long.MAX_VALUE), PAGE_BYTES)
                        .page(ByteString.EMPTY, Long.MAX_VALUE);
        return KeySpaceResponse.newBuilder()
                .setRange(RangeResponse.newBuilder().addAllKvs(page))
                .setResumeKey(
                        page.isEmpty()
                                ? ByteString.EMPTY
                                : page.getLast().getKey().concat(KeySpaceLayout.ZERO_BYTE));
    }
}
