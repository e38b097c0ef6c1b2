package io.flaredb.client.internal.operation;

import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_ADVANCING;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_FINISHED;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_UNSPECIFIED;
import static io.flaredb.proto.kv.KeyDeletion.KEY_DELETION_WAITING;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KeyDeletion;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseReleaseResponse;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class LeaseRequestsTest {

    @Test
    void resolvingARevocationGetsMoreTimeThanItsTinyTimeout() {
        var regions = new UnavailableKeys();
        var revoked =
                new LeaseRequests(regions, Deadline.after(Duration.ofMillis(2)))
                        .revoke(Bytes.wrap(new byte[16]));

        var unknown = (OutcomeUnknownException) Futures.failureOf(revoked);
        assertThat(unknown.resolveAsync(Runnable::run)).isCompletedExceptionally();

        assertThat(regions.timeouts).containsExactly(Duration.ofMillis(2), Duration.ofSeconds(1));
    }

    @Test
    void timeoutOfARevocationRestartsOnlyWhenKeysHaveBeenDeleted() {
        var region =
                new ManyKeys(
                        KEY_DELETION_WAITING,
                        KEY_DELETION_ADVANCING,
                        KEY_DELETION_WAITING,
                        KEY_DELETION_FINISHED);

        new LeaseRequests(region, Deadline.after(Duration.ofMinutes(1)))
                .revoke(Bytes.wrap(new byte[16]))
                .join();

        List<Deadline> used = region.deadlines;
        assertThat(used.get(1)).isSameAs(used.get(0));
        assertThat(used.get(2)).isNotSameAs(used.get(1)).isSameAs(used.get(3));
    }

    @Test
    void eachPageOfARevocationThatTheClientDrivesGetsTheFullTimeout() {
        var region = new ManyKeys(KEY_DELETION_UNSPECIFIED);

        new LeaseRequests(region, Deadline.after(Duration.ofMinutes(1)))
                .revoke(Bytes.wrap(new byte[16]))
                .join();

        assertThat(region.deadlines).hasSize(4).doesNotHaveDuplicates();
    }

    /** One region that reports some states to revocations, and needs three pages for a release. */
    private static final class ManyKeys implements KvSender {
        private static final RegionRef REGION =
                new RegionRef.Plain(1, KeyRange.ALL, RegionContext.getDefaultInstance());

        private final List<Deadline> deadlines = new ArrayList<>();
        private final Iterator<KeyDeletion> states;

        ManyKeys(KeyDeletion... states) {
            this.states = List.of(states).iterator();
        }

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(REGION);
        }

        @Override
        @SuppressWarnings("unchecked")
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            deadlines.add(deadline);
            var response = LeaseReleaseResponse.newBuilder();
            if (deadlines.size() < 4) {
                response.setResumeKey(ByteString.copyFromUtf8("k" + deadlines.size()));
            }
            return CompletableFuture.completedFuture(result.apply(REGION, (R) response.build()));
        }

        @Override
        @SuppressWarnings("unchecked")
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            deadlines.add(deadline);
            return CompletableFuture.completedFuture(
                    write.result()
                            .apply(
                                    (R)
                                            LeaseRevokeResponse.newBuilder()
                                                    .setKeyDeletion(states.next())
                                                    .build()));
        }
    }

    /** Ends every lease, and then finds no region for its keys. */
    private static final class UnavailableKeys implements KvSender {

        private final List<Duration> timeouts = new ArrayList<>();

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            timeouts.add(Duration.ofNanos(deadline.timeoutNanos()));
            return CompletableFuture.failedFuture(new UnavailableException("no route"));
        }

        @Override
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            throw new UnsupportedOperationException();
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            return CompletableFuture.completedFuture(
                    write.result().apply(write.method().emptyResponse()));
        }
    }
}
