package io.flaredb.pd.driver;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.storage.RawEntry;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MetadataStoreTest {
    private static final StoreRecord STORE = new StoreRecord(1, new UUID(1, 1), "a:1", 5);

    private static final long FAR_FUTURE = 1L << 62;

    @TempDir Path directory;

    private PdNode node;

    @BeforeEach
    void open() {
        node =
                SingleMember.open(
                        directory,
                        ServerEnvironment.DEFAULT.withClock(
                                new TimeSource(() -> 1, System::nanoTime)));
    }

    @AfterEach
    void close() {
        node.close();
    }

    private static List<RawEntry> addStore(ClusterState state) {
        return List.of(MetadataCodec.store(STORE));
    }

    @Test
    void publishesAChangeOnceItIsDurable() {
        MetadataStore state = node.leaderTerm().metadata();
        ClusterState before = state.current();
        state.change(MetadataStoreTest::addStore);
        assertThat(state.current().stores()).containsEntry(1L, STORE);
        assertThat(before.stores()).isEmpty();
        close();
        open();
        assertThat(node.leaderTerm().metadata().current().stores()).containsEntry(1L, STORE);
    }

    @Test
    void rejectedChangeKeepsStateAndReleasesLock() {
        MetadataStore state = node.leaderTerm().metadata();
        assertThatThrownBy(() ->
                        state.change(current -> {
                            throw new PlacementDriverException.NotFound("no");
                        }))
                .hasMessage("no");
        assertThat(state.current().stores()).isEmpty();
        state.change(MetadataStoreTest::addStore);
        assertThat(state.current().stores()).hasSize(1);
    }

    @Test
    void rejectsOversizedRecordAndKeepsLeading() {
        MetadataStore state = node.leaderTerm().metadata();
        StoreRecord huge = new StoreRecord(1, new UUID(1, 1), "a".repeat(17 << 20), 5);
        assertThatThrownBy(() -> state.change(current -> List.of(MetadataCodec.store(huge))))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class);
        assertThat(state.change(MetadataStoreTest::addStore).stores()).containsEntry(1L, STORE);
    }

    @Test
    void writerDoesNotBlockReadersOrStarveHighWaterMark() throws Exception {
        MetadataStore state = node.leaderTerm().metadata();
        CountDownLatch deciding = new CountDownLatch(1);
        CountDownLatch go = new CountDownLatch(1);
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            Future<?> change =
                    threads.submit(() ->
                            state.change(current -> {
                                deciding.countDown();
                                awaitUninterruptibly(go);
                                return addStore(current);
                            }));
            assertThat(deciding.await(60, TimeUnit.SECONDS)).isTrue();
            assertThat(state.current().stores()).isEmpty();
            state.persist(FAR_FUTURE);
            go.countDown();
            change.get(60, TimeUnit.SECONDS);
        }
        await().until(() -> state.current().stores().size() == 1);
        assertThat(state.load()).isEqualTo(FAR_FUTURE);
    }

    private static void awaitUninterruptibly(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
