package io.flaredb.etcd.request;

import static io.flaredb.etcd.EtcdRequests.put;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.ImportedKeys;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation.AuditEntry;
import io.grpc.Status;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AdminActionsTest {
    @Test
    void failedCompactionIsRecordedWithItsError() {
        var audit =
                auditOf(
                        KeySpaceRequest.newBuilder()
                                .setCompact(CompactionRequest.newBuilder().setRevision(7)));
        Bytes response =
                Bytes.wrap(EtcdError.FUTURE_REVISION.exception().toResponse().toByteArray());

        AuditEntry entry =
                Objects.requireNonNull(
                        Objects.requireNonNull(audit)
                                .apply(new CommandResult.Opaque(response, Bytes.EMPTY)));

        assertThat(entry.operation()).isEqualTo("EtcdCompact");
        assertThat(entry.arguments()).isEqualTo("key_space=events revision=7");
        assertThat(entry.result().getCode()).isEqualTo(Status.Code.OUT_OF_RANGE);
    }

    @Test
    void writesOfDataAreNotRecorded() {
        var keys = ImportStep.newBuilder().setKeys(ImportedKeys.getDefaultInstance());

        assertThat(auditOf(KeySpaceRequest.newBuilder().setPut(put("a", "b")))).isNull();
        assertThat(auditOf(KeySpaceRequest.newBuilder().setImportStep(keys))).isNull();
        assertThat(
                        auditOf(
                                KeySpaceRequest.newBuilder()
                                        .setImportStep(
                                                keys.setFinish(AuthPolicy.getDefaultInstance()))))
                .isNotNull();
    }

    private static @Nullable Function<CommandResult.Opaque, @Nullable AuditEntry> auditOf(
            KeySpaceRequest.Builder request) {
        return AdminActions.auditOf(
                request.build(),
                new ExtensionCall(
                        EtcdServer.namespaceOf("events"),
                        ByteString.EMPTY,
                        "root",
                        true,
                        false,
                        _ -> true,
                        _ -> {}));
    }
}
