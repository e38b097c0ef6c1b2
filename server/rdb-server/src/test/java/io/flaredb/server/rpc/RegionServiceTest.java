package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.server.admission.ReadLimits;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class RegionServiceTest {
    @TempDir Path dataDir;

    /** Records the responses and final status of a call. */
    private static final class RecordingObserver implements StreamObserver<GetHashResponse> {
        private final CompletableFuture<Status> status = new CompletableFuture<>();
        private final List<GetHashResponse> responses = new CopyOnWriteArrayList<>();

        @Override
        public void onNext(GetHashResponse response) {
            responses.add(response);
        }

        @Override
        public void onError(Throwable failure) {
            status.complete(Status.fromThrowable(failure));
        }

        @Override
        public void onCompleted() {
            status.complete(Status.OK);
        }
    }

    @Test
    void doesNotWaitForACheckThatTheReplicaHasSkipped() throws Exception {
        RecordingObserver observer = new RecordingObserver();
        try (GrpcStoreFixture store =
                new GrpcStoreFixture(dataDir, ReadLimits.DEFAULT, failure -> {})) {
            RegionService service = store.node().newRegionService();
            GetHashRequest neverStarted =
                    GetHashRequest.newBuilder().setContext(store.context()).setCheckId(9).build();
            service.getHash(neverStarted, observer);

            Status status = observer.status.get(30, TimeUnit.SECONDS);

            assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
            assertThat(status.getDescription()).startsWith("the replica has skipped the check");
        }
    }

    /** This store may have taken over the address of the intended store. */
    @Test
    void rejectsChecksumRequestForAnotherPeer() throws Exception {
        RecordingObserver observer = new RecordingObserver();
        try (GrpcStoreFixture store =
                new GrpcStoreFixture(dataDir, ReadLimits.DEFAULT, failure -> {})) {
            store.node()
                    .newRegionService()
                    .getHash(
                            GetHashRequest.newBuilder()
                                    .setContext(store.context())
                                    .setCheckId(9)
                                    .setPeer(Peer.newBuilder().setId(70).setStoreId(7))
                                    .build(),
                            observer);

            assertThat(observer.status.get(30, TimeUnit.SECONDS)).isEqualTo(Status.OK);
        }
        assertThat(observer.responses)
                .singleElement()
                .matches(response -> response.getRegionError().hasRegionNotFound());
    }
}
