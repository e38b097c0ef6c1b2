package io.flaredb.pd.policy;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.testing.ThreeMembers;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.CreateRoleRequest;
import io.flaredb.proto.auth.CreateUserRequest;
import io.flaredb.proto.auth.DeleteUserRequest;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PolicyReplicationTest {
    @TempDir Path directory;

    @Test
    void newLeaderHasThePolicyFromASnapshotAndIgnoresALateRetry() {
        try (ThreeMembers members = ThreeMembers.start(directory, PdOptions.defaults())) {
            members.stop(3);
            CreateUserRequest create =
                    CreateUserRequest.newBuilder().setRequestId(1).setUser("alice").build();
            change(members, create);
            change(
                    members,
                    DeleteUserRequest.newBuilder().setRequestId(2).setUser("alice").build());
            for (int i = 0;
                    i < 3;
                    i++) { // A snapshot drops the entries below the previous snapshot.
                change(
                        members,
                        CreateRoleRequest.newBuilder()
                                .setRequestId(3 + i)
                                .setRole("r" + i)
                                .build());
                for (int id : ThreeMembers.others(3)) {
                    ThreeMembers.eventually()
                            .untilAsserted(() -> members.group(id).snapshot().join());
                }
            }
            members.restart(3);
            members.transferLeadershipTo(3);

            AccessPolicy policy = change(members, create);

            assertThat(policy.getUsersList()).isEmpty();
            assertThat(policy.getRolesCount()).isEqualTo(3);
        }
    }

    private static AccessPolicy change(ThreeMembers members, Message request) {
        long requestId =
                (long)
                        request.getField(
                                request.getDescriptorForType().findFieldByName("request_id"));
        return ThreeMembers.eventually()
                .until(
                        () ->
                                members.node(members.awaitLeader())
                                        .leader()
                                        .policyAdmin()
                                        .change(request, requestId, ""),
                        _ -> true);
    }
}
