package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.region.GetHashRequest;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.server.admission.ReadLimits;
import io.grpc.Context;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class RegionServiceTest {
    @TempDir Path dataDir;

    /** How a call ended. */
    private static final class Ending implements StreamObserver<GetHashResponse> {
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
    void waitsForACheckAsLongAsItsCaller() throws Exception {
        Ending ending = new Ending();
        try (ServedStore store = new ServedStore(dataDir, ReadLimits.DEFAULT, failure -> {});
                ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor()) {
            RegionService service =
                    new RegionService(store.node().router(), store.node().confChanges());
            GetHashRequest neverStarted =
                    GetHashRequest.newBuilder().setContext(store.context()).setCheckId(9).build();
            Context.current()
                    .withDeadlineAfter(100, TimeUnit.MILLISECONDS, timer)
                    .run(() -> service.getHash(neverStarted, ending));

            Status status = ending.status.get(30, TimeUnit.SECONDS);

            assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
            assertThat(status.getDescription())
                    .isEqualTo("the replica has not come to the check in time, or not to its end");
        }
    }

    /** It may have got the address of the one that is meant. */
    @Test
    void doesNotAnswerForAnotherStore() throws Exception {
        Ending ending = new Ending();
        try (ServedStore store = new ServedStore(dataDir, ReadLimits.DEFAULT, failure -> {})) {
            new RegionService(store.node().router(), store.node().confChanges())
                    .getHash(
                            GetHashRequest.newBuilder()
                                    .setContext(store.context())
                                    .setCheckId(9)
                                    .setPeer(Peer.newBuilder().setId(70).setStoreId(7))
                                    .build(),
                            ending);

            assertThat(ending.status.get(30, TimeUnit.SECONDS)).isEqualTo(Status.OK);
        }
        assertThat(ending.responses)
                .singleElement()
                .matches(response -> response.getRegionError().hasRegionNotFound());
    }
}
