package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.KeyValue;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.factory.DefaultFlareDb;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A real store applies a write once when its response is lost and the client retries. */
class LostResponseTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.utf8("v");

    /** Too large for the batch stream, which the proxy does not forward. */
    private static final Bytes LARGE_VALUE = Bytes.wrap(new byte[64 * 1024]);

    @TempDir Path dataDir;
    private final AtomicBoolean expired = new AtomicBoolean();
    private LocalCluster cluster;
    private FlareDb direct;
    private LossyProxy proxy;
    private FlareDb proxied;

    @BeforeEach
    void start() throws IOException {
        cluster = LocalCluster.start(dataDir);
        direct = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
        direct.raw().put(Bytes.utf8("old"), VALUE);
        direct.cas().put(Bytes.utf8("old"), VALUE);
        proxy =
                new LossyProxy(
                        cluster.placementAddress(), direct.cluster().stores().getFirst().address());
        proxied = FlareDb.connect(proxy.address(), LocalCluster.CLIENT_OPTIONS);
    }

    @AfterEach
    void stop() {
        proxied.close();
        proxy.close();
        direct.close();
        cluster.close();
    }

    @Test
    void retriedRawRangeDeleteKeepsKeyWrittenAfterFirstAttempt() {
        CompletableFuture<Void> written = new CompletableFuture<>();
        proxy.dropNextWriteResponse(() -> {
            direct.raw().put(KEY, VALUE);
            written.complete(null);
        });

        proxied.raw().deleteRange(KeyRange.ALL);

        written.join(); // a hedged attempt may have finished first
        assertThat(direct.raw().scan(KeyRange.ALL)).extracting(KeyValue::key).containsExactly(KEY);
    }

    @Test
    void retriedCasRangeDeleteKeepsKeyWrittenAfterFirstAttempt() {
        CompletableFuture<Long> written = new CompletableFuture<>();
        proxy.dropNextWriteResponse(() -> written.complete(direct.cas().put(KEY, VALUE)));

        proxied.cas().deleteRange(KeyRange.ALL);

        VersionedEntry expected = new VersionedEntry(KEY, written.join(), VALUE);
        assertThat(direct.cas().scan(KeyRange.ALL)).containsExactly(expected);
    }

    @Test
    void resolvesRangeDeletePutAndTransactionWhoseResponsesAreAllLost() {
        proxy.dropAllWriteResponses();
        try (FlareDb db = connectWithManualDeadlines()) {
            CompletableFuture<Void> deletion = db.raw().async().deleteRange(KeyRange.ALL);
            CompletableFuture<Long> put = db.cas().async().put(KEY, LARGE_VALUE);
            Bytes other = Bytes.utf8("other");
            var transaction =
                    db.transactionAsync(tx -> {
                        tx.put(other, LARGE_VALUE);
                        return tx.scan(new KeyRange(Bytes.EMPTY, KEY));
                    });

            expireAfterLostResponses(deletion, put, transaction);

            assertThat(resolve(transaction)).isInstanceOf(WriteOutcome.Commit.class);
            assertThat(direct.cas().get(other)).contains(new VersionedValue(1, LARGE_VALUE));
            assertThat(resolve(deletion)).isEqualTo(new WriteOutcome.Written());
            assertThat(resolve(put)).isEqualTo(new WriteOutcome.Swap(new CasResult.Swapped(1)));
        }
        assertThat(direct.raw().count(KeyRange.ALL)).isZero();
        assertThat(direct.cas().get(KEY)).contains(new VersionedValue(1, LARGE_VALUE));
    }

    @Test
    void resolvesTransactionWhoseIncrementFailedAsNotApplied() {
        direct.cas().put(KEY, Bytes.utf8("text"));
        proxy.dropAllWriteResponses();
        try (FlareDb db = connectWithManualDeadlines()) {
            var transaction =
                    db.transactionAsync(tx -> {
                        tx.put(Bytes.utf8("other"), LARGE_VALUE);
                        tx.increment(KEY, 1);
                        return CompletableFuture.completedFuture(true);
                    });

            expireAfterLostResponses(transaction);

            assertThat(resolve(transaction)).isEqualTo(new WriteOutcome.NotApplied());
        }
    }

    @Test
    void resolvesGrantAndRevocationWhoseResponsesAreAllLost() {
        LeaseId revoked = direct.leases().grantUnmanaged(Duration.ofHours(1));
        direct.cas().put(KEY, VALUE, Expiry.lease(revoked));
        proxy.dropAllWriteResponses();
        try (FlareDb db = connectWithManualDeadlines()) {
            CompletableFuture<Lease> grant = db.leases().async().grant(Duration.ofHours(1));
            CompletableFuture<Void> revocation = db.leases().async().revoke(revoked);

            expireAfterLostResponses(grant, revocation);
            proxy.stopDropping();

            assertThat(resolve(grant))
                    .isInstanceOfSatisfying(
                            WriteOutcome.LeaseGranted.class,
                            granted ->
                                    assertThat(direct.leases().inspect(granted.id())).isPresent());
            assertThat(resolve(revocation)).isEqualTo(new WriteOutcome.Written());
        }
        assertThat(direct.cas().get(KEY)).isEmpty();
        assertThat(proxy.requestTypes())
                .as("a release would call every region")
                .doesNotContain(LeaseReleaseRequest.class);
    }

    @Test
    void doesNotResolveAWriteToTheResultOfAnotherWithItsRequestId() {
        proxy.replaceValues(ByteString.copyFromUtf8("of a copy"));
        proxy.dropAllWriteResponses();
        try (FlareDb db = connectWithManualDeadlines()) {
            CompletableFuture<Long> put = db.cas().async().put(KEY, LARGE_VALUE);
            expireAfterLostResponses(put);

            assertThatThrownBy(() -> resolve(put)).isInstanceOf(OutcomeUnknownException.class);
        }
    }

    private FlareDb connectWithManualDeadlines() {
        return DefaultFlareDb.connect(
                proxy.address(),
                LocalCluster.CLIENT_OPTIONS,
                timeout -> Deadline.after(timeout, expired::get));
    }

    /** Lets writes of different types reach their deadlines after the store has applied them. */
    private void expireAfterLostResponses(CompletableFuture<?>... writes) {
        await().until(() -> proxy.droppedTypes() == writes.length);
        expired.set(true);
        await().until(() -> Stream.of(writes).allMatch(CompletableFuture::isDone));
        expired.set(false);
    }

    private static WriteOutcome resolve(CompletableFuture<?> write) {
        return ((OutcomeUnknownException) Futures.failureOf(write)).resolve();
    }

    @Test
    void retriedUnconditionalPutReturnsOriginalVersionAndKeepsLaterWrite() {
        CompletableFuture<Long> overwritten = new CompletableFuture<>();
        proxy.dropNextWriteResponse(() -> overwritten.complete(direct.cas().put(KEY, VALUE)));

        long version = proxied.cas().put(KEY, LARGE_VALUE);

        assertThat(overwritten.join()).isEqualTo(version + 1);
        assertThat(direct.cas().get(KEY)).contains(new VersionedValue(version + 1, VALUE));
    }
}
