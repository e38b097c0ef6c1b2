package io.flaredb.client.internal.spi;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.admin.PdMemberInfo;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.SchedulerInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.proto.pd.PdMemberState;
import io.flaredb.proto.pd.RegionHealth;
import io.flaredb.proto.pd.StepKind;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreState;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

class ClusterInfoMapperTest {
    @Test
    void everyConstantOfTheProtocolHasItsOwnConstantInTheApi() {
        assertMapped(StoreState.values(), "STORE_STATE_", StoreInfo.State.class);
        assertMapped(StoreLifecycle.values(), "STORE_LIFECYCLE_", StoreInfo.Lifecycle.class);
        assertMapped(RegionHealth.values(), "REGION_HEALTH_", RegionInfo.Health.class);
        assertMapped(PdMemberState.values(), "PD_MEMBER_STATE_", PdMemberInfo.State.class);
        assertMapped(StepKind.values(), "STEP_KIND_", SchedulerInfo.Action.class);
    }

    private static <E extends Enum<E>> void assertMapped(
            Enum<?>[] constants, String prefix, Class<E> type) {
        // UNRECOGNIZED is the one that maps to UNKNOWN.
        assertThat(
                        Arrays.stream(constants)
                                .filter(each -> !each.name().endsWith("UNSPECIFIED"))
                                .map(each -> ClusterInfoMapper.toApi(each, prefix, type)))
                .containsExactlyInAnyOrder(type.getEnumConstants());
    }
}
