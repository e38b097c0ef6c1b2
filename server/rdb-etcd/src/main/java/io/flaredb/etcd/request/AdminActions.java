package io.flaredb.etcd.request;

import com.google.protobuf.TextFormat;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation.AuditEntry;
import io.grpc.Status;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Describes the administrative writes of a key space for the audit log. */
final class AdminActions {
    private AdminActions() {}

    /** Returns null if a write is not audited. Only the first and last step of an import are. */
    static @Nullable Function<CommandResult.Opaque, @Nullable AuditEntry> auditOf(
            KeySpaceRequest request, ExtensionCall call) {
        return switch (request.getRequestCase()) {
            case COMPACT ->
                    entry(call, "EtcdCompact", "revision=" + request.getCompact().getRevision());
            case ALARM ->
                    entry(
                            call,
                            "EtcdAlarm",
                            "action=%s alarm=%s"
                                    .formatted(
                                            request.getAlarm().getAction(),
                                            request.getAlarm().getAlarm()));
            case IMPORT_STEP -> {
                ImportStep step = request.getImportStep();
                yield step.hasBegin() || step.hasFinish()
                        ? entry(
                                call,
                                "EtcdImport",
                                "step=%s revision=%d"
                                        .formatted(step.getStepCase(), step.getRevision()))
                        : null;
            }
            case POLICY_CHANGE -> entry(call, "EtcdAuth", describe(request.getPolicyChange()));
            default -> null;
        };
    }

    /** Omits the password hashes and the token key. */
    private static String describe(PolicyChange change) {
        return switch (change.getChangeCase()) {
            case ENABLE_WITH_TOKEN_KEY -> "enable: true";
            case USER_ADD -> "user_add { name: \"%s\" }".formatted(change.getUserAdd().getName());
            case CHANGE_PASSWORD ->
                    "change_password { name: \"%s\" }"
                            .formatted(change.getChangePassword().getName());
            default -> TextFormat.printer().shortDebugString(change);
        };
    }

    private static Function<CommandResult.Opaque, @Nullable AuditEntry> entry(
            ExtensionCall call, String operation, String arguments) {
        String described = "key_space=%s %s".formatted(call.namespace().name(), arguments);
        return result -> {
            KeySpaceResponse response =
                    Payloads.parse(
                            KeySpaceResponse.parser(), ByteStrings.toProto(result.retained()));
            if (response.getIsAuthorizationOutdated()) {
                return null; // the node repeats the request, or denies it
            }
            return new AuditEntry(
                    operation,
                    described,
                    response.hasError()
                            ? new EtcdException(response.getError()).getStatus()
                            : Status.OK);
        };
    }
}
