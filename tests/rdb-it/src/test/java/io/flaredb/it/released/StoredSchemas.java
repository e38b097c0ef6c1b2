package io.flaredb.it.released;

import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.proto.auth.PushPolicyRequest;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.EventRecord;
import io.flaredb.proto.pd.PdCheckpoint;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.ProcessStats;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.TrafficRates;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.StateKey;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** Describes the protobuf messages and the enums whose numbers are stored. */
final class StoredSchemas {
    private static final List<Descriptor> ROOTS =
            List.of(
                    AuthPolicy.getDescriptor(),
                    ClusterConfig.getDescriptor(),
                    EventRecord.getDescriptor(),
                    KeyChange.getDescriptor(),
                    KeySpaceRequest.getDescriptor(),
                    KeySpaceResponse.getDescriptor(),
                    KeySpaceState.getDescriptor(),
                    PdCheckpoint.getDescriptor(),
                    PdMember.getDescriptor(),
                    PendingWrite.getDescriptor(),
                    PushPolicyRequest.getDescriptor(),
                    RegionRecovery.getDescriptor(),
                    RegionRoute.getDescriptor(),
                    ScheduledStep.getDescriptor(),
                    SnapshotMeta.getDescriptor());

    /** The next heartbeat replaces these measurements. */
    private static final Set<Descriptor> TRANSIENT =
            Set.of(ProcessStats.getDescriptor(), TrafficRates.getDescriptor());

    private static final List<Class<? extends Enum<?>>> STORED_BY_ORDINAL =
            List.of(
                    Command.Extension.Kind.class,
                    MergePhase.class,
                    RaftCommand.Merge.Step.class,
                    RestorePhase.class);

    private StoredSchemas() {}

    static List<String> describe() {
        Map<String, String> messages = new TreeMap<>();
        ROOTS.forEach(root -> add(root, messages));
        List<String> lines = new ArrayList<>();
        messages.forEach((name, fields) -> lines.add("protobuf " + name + ": " + fields));
        STORED_BY_ORDINAL.forEach(
                type -> lines.add("ordinals " + Arrays.toString(type.getEnumConstants())));
        for (StateKey.Kind kind : StateKey.Kind.values()) {
            byte[] key = new StateKey(new RegionId(1), kind).encode();
            lines.add("state key " + kind + " " + HexFormat.of().formatHex(key));
        }
        return lines;
    }

    private static void add(Descriptor message, Map<String, String> found) {
        if (TRANSIENT.contains(message) || found.containsKey(message.getFullName())) {
            return;
        }
        found.put(
                message.getFullName(),
                message.getFields().stream()
                        .sorted(Comparator.comparingInt(FieldDescriptor::getNumber))
                        .map(StoredSchemas::describe)
                        .collect(Collectors.joining(", ")));
        for (FieldDescriptor field : message.getFields()) {
            if (field.getJavaType() == FieldDescriptor.JavaType.MESSAGE) {
                add(field.getMessageType(), found);
            } else if (field.getJavaType() == FieldDescriptor.JavaType.ENUM) {
                found.put(
                        field.getEnumType().getFullName(),
                        field.getEnumType().getValues().stream()
                                .map(value -> value.getNumber() + " " + value.getName())
                                .collect(Collectors.joining(", ")));
            }
        }
    }

    private static String describe(FieldDescriptor field) {
        String type =
                switch (field.getJavaType()) {
                    case MESSAGE -> field.getMessageType().getName();
                    case ENUM -> field.getEnumType().getName();
                    default -> field.getType().name();
                };
        return "%d %s %s%s"
                .formatted(
                        field.getNumber(), field.getName(), type, field.isRepeated() ? "[]" : "");
    }
}
