package io.flaredb.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.request.RequestFailure;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class EmbeddedErrorMapperTest {
    @Test
    void retriesWhenStoreIsBusy() {
        RegionError busy = RegionErrors.serverIsBusy(RejectionReason.WRITE_MEMORY).error();

        assertThat(EmbeddedErrorMapper.ofRegionError(busy))
                .isInstanceOfSatisfying(
                        RetryableException.class,
                        failure ->
                                assertThat(failure.minDelayNanos())
                                        .isEqualTo(TimeUnit.MILLISECONDS.toNanos(20)));
    }

    @Test
    void reportsWhyStoreIsNotWritable() {
        assertThat(
                        EmbeddedErrorMapper.ofRegionError(
                                RegionErrors.storeNotWritable("disk full").error()))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessage("the embedded store rejects writes: disk full [not_writable]");
    }

    @Test
    void retriesAfterAMerge() {
        assertThat(EmbeddedErrorMapper.ofRegionError(RegionErrors.regionNotFound(0).error()))
                .isInstanceOf(RetryableException.class)
                .hasMessage("the embedded store has no region for the key");
    }

    @Test
    void reportsFailedWriteAsUnresolvableUnknownOutcome() {
        RuntimeException failure =
                EmbeddedErrorMapper.ofWrite(
                        new RequestFailure(RequestFailure.Code.INTERNAL, "lightning", null));

        assertThat(failure)
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("lightning");
        assertThatThrownBy(((OutcomeUnknownException) failure)::resolve)
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageStartingWith("the outcome cannot be resolved")
                .hasMessageContaining("lightning");
    }

    @Test
    void resolvesTimedOutWriteByWaitingForIt() {
        OutcomeUnknownException timedOut =
                EmbeddedErrorMapper.writeTimedOut(
                        () -> CompletableFuture.completedFuture(new WriteOutcome.Written()));

        assertThat(timedOut).hasMessageContaining("has not responded");
        assertThat(timedOut.resolve()).isEqualTo(new WriteOutcome.Written());
    }

    @Test
    void retriesTimedOutRead() {
        assertThat(EmbeddedErrorMapper.readTimedOut()).isInstanceOf(RetryableException.class);
    }

    @Test
    void reportsInvalidRequest() {
        RequestFailure invalid = RequestFailure.of(new IllegalArgumentException("odd"));

        assertThat(EmbeddedErrorMapper.ofWrite(invalid))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("odd");
        assertThat(EmbeddedErrorMapper.ofRead(invalid)).isInstanceOf(InvalidRequestException.class);
    }

    @Test
    void reportsDeniedWriteAsDefiniteRejection() {
        RequestFailure denied =
                new RequestFailure(RequestFailure.Code.PERMISSION_DENIED, "denied", null);

        assertThat(EmbeddedErrorMapper.ofWrite(denied))
                .isInstanceOf(AccessDeniedException.class)
                .hasMessage("denied");
    }

    @Test
    void reportsFirstFatalError() {
        FatalErrorLatch fatal = new FatalErrorLatch();
        fatal.check();

        fatal.accept(new IllegalStateException("first"));
        fatal.accept(new IllegalStateException("second"));

        assertThatThrownBy(fatal::check)
                .isInstanceOf(CorruptionException.class)
                .hasMessage("the embedded store has stopped: first");
    }

    @Test
    void retriesAfterTheRangeHasChanged() {
        var epoch = RegionError.newBuilder();
        epoch.getEpochNotMatchBuilder();
        var key = RegionError.newBuilder();
        key.getKeyNotInRegionBuilder();

        assertThat(EmbeddedErrorMapper.ofRegionError(epoch.build()))
                .isInstanceOf(RetryableException.class);
        assertThat(EmbeddedErrorMapper.ofRegionError(key.build()))
                .isInstanceOf(RetryableException.class);
    }
}
