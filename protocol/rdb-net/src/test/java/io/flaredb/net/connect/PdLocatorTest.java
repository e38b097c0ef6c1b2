package io.flaredb.net.connect;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class PdLocatorTest {
    private final List<String> asked = new ArrayList<>();
    private final List<Runnable> timers = new ArrayList<>();
    private final Map<String, CompletableFuture<GetClusterInfoResponse>> responses =
            new HashMap<>();
    private long leaderId = 1;
    private final PdLocator locator = new PdLocator(List.of("pd:1", "pd:2", "pd:3"), new Members());

    @Test
    void refreshAsksOtherMembersOnlyIfTheLeaderReportsAChange() {
        locator.bind(7);
        locator.refresh();
        asked.clear();

        locator.refreshFromLeader();
        assertThat(asked).containsExactly("pd:1");

        leaderId = 3;
        locator.refreshFromLeader();
        assertThat(locator.lastAddress()).isEqualTo("pd:3");
    }

    @Test
    void ignoresAnEndpointOfAnotherCluster() {
        responses.put("pd:1", completedFuture(leaderOf(8)));
        leaderId = 2;

        assertThat(locator.search(Long.MAX_VALUE).join().address()).isEqualTo("pd:2");
        assertThat(locator.clusterId()).isEqualTo(7);
    }

    @Test
    void rejectsEndpointsThatAreEvenlyDividedBetweenClusters() {
        responses.put("pd:1", completedFuture(leaderOf(8)));

        var search = new PdLocator(List.of("pd:1", "pd:2"), new Members()).search(Long.MAX_VALUE);

        assertThatThrownBy(search::join)
                .hasMessageContainingAll("permanent", "pd:1 to cluster 8", "pd:2 to cluster 7");
    }

    @Test
    void choosesAClusterWithoutAMajorityOnlyAfterAWait() {
        responses.put("pd:2", new CompletableFuture<>());
        responses.put("pd:3", new CompletableFuture<>());
        var search = locator.search(Long.MAX_VALUE);
        assertThat(search).isNotDone();

        timers.forEach(Runnable::run);

        assertThat(search).isCompletedWithValueMatching(leader -> leader.address().equals("pd:1"));
    }

    private static GetClusterInfoResponse leaderOf(long clusterId) {
        return GetClusterInfoResponse.newBuilder()
                .setClusterId(clusterId)
                .setLeaderId(1)
                .setResponder(PdMember.newBuilder().setId(1))
                .build();
    }

    /** The members of cluster 7, except at the addresses that have a scripted response. */
    private final class Members implements PdLocator.Transport {
        @Override
        public CompletableFuture<GetClusterInfoResponse> clusterInfo(
                String address, long timeoutNanos) {
            asked.add(address);
            if (responses.containsKey(address)) {
                return responses.get(address);
            }
            return completedFuture(
                    GetClusterInfoResponse.newBuilder()
                            .setClusterId(7)
                            .setLeaderId(leaderId)
                            .setResponder(
                                    PdMember.newBuilder().setId(HostAndPort.parse(address).port()))
                            .build());
        }

        @Override
        public void after(long nanos, Runnable action) {
            timers.add(action);
        }

        @Override
        public RuntimeException noResponse(String address) {
            return new IllegalStateException(address);
        }

        @Override
        public RuntimeException otherCluster(String address, long clusterId, long boundClusterId) {
            return new IllegalStateException(address);
        }

        @Override
        public RuntimeException failure(String message, boolean retryable) {
            return new IllegalStateException(retryable ? message : "permanent: " + message);
        }

        @Override
        public boolean isRetryable(Throwable failure) {
            return true;
        }
    }
}
