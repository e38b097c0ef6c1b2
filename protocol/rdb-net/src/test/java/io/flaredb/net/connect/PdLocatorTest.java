package io.flaredb.net.connect;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class PdLocatorTest {
    private final List<String> asked = new ArrayList<>();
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

    private final class Members implements PdLocator.Transport {
        @Override
        public CompletableFuture<GetClusterInfoResponse> clusterInfo(
                String address, long timeoutNanos) {
            asked.add(address);
            return CompletableFuture.completedFuture(
                    GetClusterInfoResponse.newBuilder()
                            .setClusterId(7)
                            .setLeaderId(leaderId)
                            .setResponder(
                                    PdMember.newBuilder().setId(HostAndPort.parse(address).port()))
                            .build());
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
            return new IllegalStateException(message);
        }

        @Override
        public boolean isRetryable(Throwable failure) {
            return true;
        }
    }
}
