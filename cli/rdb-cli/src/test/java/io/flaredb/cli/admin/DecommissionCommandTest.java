package io.flaredb.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RegionInfo.Health;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.ServerVersion;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.admin.StoreInfo.Lifecycle;
import io.flaredb.client.admin.StoreInfo.State;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

/** Tests the reasons that {@code store decommission} prints while it waits. */
class DecommissionCommandTest {
    @Test
    void explainsWhyReplicasDoNotMove() {
        assertThat(replicaObstacle(State.UP, Health.HEALTHY)).isEmpty();
        assertThat(replicaObstacle(State.DISCONNECTED, Health.HEALTHY))
                .contains("waiting for a store: replicas is 1", "is 0");
        assertThat(replicaObstacle(State.UP, Health.UNAVAILABLE))
                .contains("region 7, which is unavailable");
    }

    @Test
    void explainsWhyAnEmptyStoreWaitsForItsPdMember() {
        assertThat(memberObstacle("c", PdMemberInfo.State.UP)).isEmpty();
        assertThat(memberObstacle("a", PdMemberInfo.State.UP))
                .contains("PD member 1", "runs no member");
        assertThat(memberObstacle("a", PdMemberInfo.State.UNREACHABLE))
                .contains("another member is not up");
    }

    private static String replicaObstacle(State otherStore, Health health) {
        RegionInfo region =
                new RegionInfo(
                        7,
                        KeyRange.ALL,
                        new RegionInfo.Epoch(1, 1),
                        List.of(1L),
                        OptionalLong.of(1),
                        1,
                        0,
                        0,
                        0,
                        health,
                        "",
                        RequestRates.ZERO);
        return DecommissionCommand.replicaObstacle(
                        1,
                        List.of(region),
                        List.of(
                                store(1, State.UP, Lifecycle.DECOMMISSIONING),
                                store(2, otherStore, Lifecycle.ACTIVE)),
                        1,
                        new SchedulerInfo("repair", false, List.of()))
                .orElse("");
    }

    private static String memberObstacle(String address, PdMemberInfo.State otherMember) {
        return DecommissionCommand.memberObstacle(
                        address,
                        List.of(
                                new PdMemberInfo(
                                        1, "a", true, PdMemberInfo.State.UP, "", Optional.empty()),
                                new PdMemberInfo(2, "b", false, otherMember, "", Optional.empty())))
                .orElse("");
    }

    private static StoreInfo store(long id, State state, Lifecycle lifecycle) {
        return new StoreInfo(
                id,
                "",
                state,
                Optional.empty(),
                Optional.empty(),
                OptionalLong.empty(),
                lifecycle,
                Map.of(),
                new ServerVersion("", 1));
    }
}
