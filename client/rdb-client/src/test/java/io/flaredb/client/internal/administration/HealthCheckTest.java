package io.flaredb.client.internal.administration;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.reflect.Reflection;
import com.google.common.util.concurrent.Uninterruptibles;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ClusterInfoMapper;
import io.flaredb.client.tso.TimestampRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.pd.RegionRoute;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class HealthCheckTest {
    private static final int REGIONS = 200;

    @Test
    @Timeout(60)
    void probesTheOtherRegionsWhileTheFirstDoesNotRespond() {
        CountDownLatch others = new CountDownLatch(REGIONS - 1);

        ClusterHealth health =
                check(region -> {
                    if (region.id() == 1) {
                        Uninterruptibles.awaitUninterruptibly(others);
                        throw new UnavailableException("no leader");
                    }
                    others.countDown();
                });

        assertThat(health.problems()).containsExactly("region 1 is unavailable: no leader");
    }

    @Test
    void failsIfAProbeIsDenied() {
        var denial =
                new AccessDeniedException(
                        AccessDeniedException.Reason.PERMISSION_DENIED, "denied", null);

        assertThatThrownBy(() ->
                        check(_ -> {
                            throw denial;
                        }))
                .isSameAs(denial);
    }

    private static ClusterHealth check(Consumer<RegionInfo> probe) {
        List<RegionInfo> regions =
                LongStream.rangeClosed(1, REGIONS).mapToObj(HealthCheckTest::region).toList();
        Backend backend =
                Reflection.newProxy(
                        Backend.class,
                        (_, method, arguments) ->
                                switch (method.getName()) {
                                    case "clusterId" -> CompletableFuture.completedFuture(1L);
                                    case "timestamps" ->
                                            CompletableFuture.completedFuture(
                                                    new TimestampRange(1, 1));
                                    case "regions" -> regions;
                                    case "checkWritable" -> {
                                        probe.accept((RegionInfo) arguments[0]);
                                        yield List.of();
                                    }
                                    default -> List.of();
                                });
        return new HealthCheck(backend, Deadline.after(Duration.ofMinutes(1))).run();
    }

    private static RegionInfo region(long id) {
        RegionRoute.Builder route = RegionRoute.newBuilder();
        route.getRegionBuilder().setId(id);
        return ClusterInfoMapper.region(route.build());
    }
}
