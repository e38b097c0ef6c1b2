package io.flaredb.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.session.RegionSessions;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.SessionExpired;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class LocalFirstRequestTest {
    private static final RawPutResponse WRITTEN = RawPutResponse.getDefaultInstance();
    private static final RawPutResponse NOT_LEADER =
            rejection(RegionError.newBuilder().setNotLeader(NotLeader.getDefaultInstance()));

    private static final int CHECKS_AS_LEADER = 1;

    private final AtomicInteger leadershipChecks = new AtomicInteger();
    private final Timer timer = new Timer("timer");
    private final CompletableFuture<Boolean> timeoutsEnabled = new CompletableFuture<>();
    private final RegionSessions sessions = new RegionSessions(() -> 1);
    private CompletableFuture<RawPutResponse> local = new CompletableFuture<>();
    private final CompletableFuture<RawPutResponse> network = new CompletableFuture<>();
    private final CompletableFuture<RequestId> localId = new CompletableFuture<>();
    private final CompletableFuture<RequestId> networkId = new CompletableFuture<>();
    private final CompletableFuture<RawPutResponse> result = start(Duration.ofMillis(1));

    private CompletableFuture<RawPutResponse> start(Duration timeout) {
        timer.after(0, timeoutsEnabled::join);
        var attempt =
                new ClusterClient.LocalAttempt<RawPutResponse>() {
                    @Override
                    public long regionId() {
                        return 1;
                    }

                    @Override
                    public boolean isLeader() {
                        return leadershipChecks.incrementAndGet() <= CHECKS_AS_LEADER;
                    }

                    @Override
                    public CompletableFuture<RawPutResponse> start(@Nullable RequestId assignedId) {
                        localId.complete(assignedId);
                        return local;
                    }
                };
        return new LocalFirstRequest<>(
                        KvMethod.RAW_PUT,
                        RawPutRequest.getDefaultInstance(),
                        sessions.next(1),
                        request -> {
                            networkId.complete(request.getRequestId());
                            return network;
                        },
                        timer,
                        Deadline.after(timeout))
                .start(attempt);
    }

    @AfterEach
    void close() {
        timeoutsEnabled.complete(true);
        timer.close();
    }

    @Test
    void localSuccessSendsNothingAndReleasesTheId() {
        local.complete(WRITTEN);
        close(); // would run a timeout that is still pending

        assertThat(result).isCompletedWithValue(WRITTEN);
        assertThat(networkId).isNotDone();
        assertThat(sessions.next(1).id().getLowestInFlight()).isEqualTo(2);
    }

    @Test
    void unknownOutcomeIsRetriedWithTheSameId() {
        local.completeExceptionally(new OutcomeUnknownException("leadership lost"));

        assertThat(networkId).isCompletedWithValue(localIdWithFingerprint());
        network.complete(WRITTEN);
        assertThat(result).isCompletedWithValue(WRITTEN);
    }

    @Test
    void slowAttemptIsHedgedWithTheSameIdAndCanStillSucceed() {
        timeOut();

        assertThat(networkId).isCompletedWithValue(localIdWithFingerprint());
        local.complete(WRITTEN);
        assertThat(result).isCompletedWithValue(WRITTEN);
    }

    @Test
    void failedFallbackLeavesTheOutcomeOfASlowAttemptUnknown() {
        timeOut();
        network.completeExceptionally(new UnavailableException("no leader"));

        assertThatThrownBy(result::join).hasCauseInstanceOf(OutcomeUnknownException.class);
    }

    @Test
    void lateRejectionAndExpiryOfTheAssignedSessionMeanNoEffect() {
        timeOut();
        local.complete(NOT_LEADER);
        network.completeExceptionally(new SessionExpiredException("expired", 5));

        assertThatThrownBy(result::join)
                .cause()
                .isInstanceOf(UnavailableException.class)
                .hasNoCause();
    }

    @Test
    void expiredSessionIsReplaced() {
        local.complete(
                rejection(
                        RegionError.newBuilder()
                                .setSessionExpired(
                                        SessionExpired.newBuilder().setMinSessionStartMs(5))));

        assertThat(networkId).isCompletedWithValue(RequestId.getDefaultInstance());
        assertThat(sessions.next(1).id().getSessionStartMs()).isEqualTo(5);
    }

    @Test
    void finalFailureIsNotRetried() {
        local.completeExceptionally(new IllegalArgumentException("invalid"));

        assertThatThrownBy(result::join).hasCauseInstanceOf(IllegalArgumentException.class);
        assertThat(networkId).isNotDone();
    }

    @Test
    void lateDenialMeansNoEffect() {
        timeOut();
        local.completeExceptionally(new IllegalArgumentException("invalid"));
        network.completeExceptionally(new InvalidRequestException("invalid"));

        assertThatThrownBy(result::join).hasCauseInstanceOf(InvalidRequestException.class);
    }

    @Test
    void slowAttemptCanSucceedAfterTheFallbackHasFailed() {
        timeOut();
        timer.after(
                0,
                () -> { // the deadline cannot expire in between on this thread
                    network.completeExceptionally(new UnavailableException("no leader"));
                    local.complete(WRITTEN);
                });

        assertThat(result.join()).isEqualTo(WRITTEN);
    }

    @Test
    void slowAttemptIsHedgedOnlyAfterTheLeadershipIsLost() {
        local.complete(WRITTEN);
        local = new CompletableFuture<>();
        var _ = start(Duration.ofSeconds(5));

        timeOut();

        assertThat(leadershipChecks).hasValue(CHECKS_AS_LEADER + 1);
    }

    private void timeOut() {
        timeoutsEnabled.complete(true);
        networkId.join();
    }

    private static RawPutResponse rejection(RegionError.Builder error) {
        return RawPutResponse.newBuilder().setRegionError(error).build();
    }

    private RequestId localIdWithFingerprint() {
        return localId.join().toBuilder().setFingerprint(1).build();
    }
}
