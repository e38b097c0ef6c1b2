package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.EmbeddedOptions;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.embedded.EmbeddedFlareDb;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.cluster.BackendClusterClient;
import io.flaredb.server.cluster.ClusterClient;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An embedded store sends the requests of its own coordinators through its backend. */
class EmbeddedClusterClientTest {
    @TempDir Path dir;

    @Test
    void clusterClientDeduplicatesWritesAndAllocatesTimestampsWithinTheProcess() {
        Timer timer = new Timer("test-timer");
        Backend backend = new EmbeddedFlareDb().open(dir, EmbeddedOptions.defaults(), timer);
        Deadline deadline = Deadline.after(Duration.ofSeconds(30));
        var request =
                CasIncrementRequest.newBuilder()
                        .setKey(KvMessageMapper.toProto(Bytes.utf8("k")))
                        .setDelta(1);
        request.getRequestIdBuilder().setClientId(1).setSequence(1).setSessionStartMs(1);
        try (var cluster =
                new BackendClusterClient(backend, new ForwardingTest.NoRegions(), timer)) {
            for (int attempt = 0; attempt < 2; attempt++) {
                var response =
                        cluster.send(
                                KvMethod.CAS_INCREMENT,
                                request.build(),
                                RegionContext.getDefaultInstance(),
                                new ShortestPage(),
                                deadline);
                assertThat(response.join().getIncremented().getValue()).isOne();
            }
            assertThat(cluster.timestamps(3, deadline).join().count()).isEqualTo(3);
        }
    }

    static final class ShortestPage implements ClusterClient.PageLimit {
        @Override
        public boolean fits(long sizeBytes) {
            return false;
        }

        @Override
        public boolean tryContinue(long heldBytes) {
            return false;
        }
    }
}
