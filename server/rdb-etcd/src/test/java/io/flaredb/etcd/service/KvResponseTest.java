package io.flaredb.etcd.service;

import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.Descriptor;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.HashPage;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.memory.ResponseWriter;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.StoreNode;
import io.flaredb.storage.RegionId;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class KvResponseTest {
    /** A client that reads one chunk, and the rest when it is resumed. */
    private static final class StalledClient implements ResponseWriter {
        final CompletableFuture<Boolean> stalled = new CompletableFuture<>();
        final CompletableFuture<Boolean> resumed = new CompletableFuture<>();
        final ByteString.Output received = ByteString.newOutput();

        @Override
        public void write(
                Descriptor type,
                InputStream message,
                int sizeBytes,
                int chunkBytes,
                Consumer<Future<?>> awaitSent)
                throws IOException {
            received.write(message.readNBytes(chunkBytes));
            stalled.complete(true);
            awaitSent.accept(resumed);
            message.transferTo(received);
        }

        @Override
        public void finish(Status status) {}
    }

    /** The recovered replica may lack writes that the first page has shown. */
    @Test
    void responseDoesNotContinueAfterAnUnsafeRecovery(@TempDir Path directory) {
        try (TestKeySpace space = new TestKeySpace(directory)) {
            for (int i = 0; i < 5; i++) {
                space.kv().put(put("k" + i, "v".repeat(500_000)).build());
            }
            var node = space.cluster().store().node();
            var client =
                    new KeySpaceClient(
                            node,
                            EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                            EtcdRequestLimits.DEFAULT,
                            false);
            KeySpaceResponse first =
                    client.execute(
                                    KeySpaceRequest.newBuilder().setRange(range("k", "l")).build(),
                                    KeySpaceClient.AS_NODE)
                            .join();
            var page = KeySpaceRequest.newBuilder();
            page.getEntryPageBuilder()
                    .setEntries(first.getDeferred(0))
                    .setHold(first.getHold())
                    .setFieldNumber(2);
            assertThat(
                            client.execute(page.build(), KeySpaceClient.AS_NODE)
                                    .join()
                                    .getEntryPage()
                                    .getCount())
                    .isPositive();

            raiseVersionBase(node, client);

            assertThatThrownBy(() -> client.execute(page.build(), KeySpaceClient.AS_NODE).join())
                    .hasMessageContaining("has been compacted");
        }
    }

    @Test
    void hashDoesNotContinueAfterAnUnsafeRecovery(@TempDir Path directory) {
        try (TestKeySpace space = new TestKeySpace(directory)) {
            space.kv().put(put("k", "v").build());
            var node = space.cluster().store().node();
            var client =
                    new KeySpaceClient(
                            node,
                            EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                            EtcdRequestLimits.DEFAULT,
                            false);
            var page = KeySpaceRequest.newBuilder().setHash(HashPage.getDefaultInstance());
            KeySpaceResponse first = client.execute(page.build(), KeySpaceClient.AS_NODE).join();
            page.getHashBuilder()
                    .setRevision(first.getRevision())
                    .setStartKey(ByteString.copyFromUtf8("k"))
                    .setVersionBase(first.getHash().getVersionBase());
            client.execute(page.build(), KeySpaceClient.AS_NODE).join();

            raiseVersionBase(node, client);

            assertThatThrownBy(() -> client.execute(page.build(), KeySpaceClient.AS_NODE).join())
                    .hasMessageContaining("has been compacted");
        }
    }

    private static void raiseVersionBase(StoreNode node, KeySpaceClient client) {
        RegionId region = node.regionOf(client.namespace().prefix()).id();
        try (var batch = node.engine().replicas().newBatch(region)) {
            batch.raiseVersionBase(1L << 60);
            batch.commit();
        }
    }

    @Test
    void responsesTakeTurnsEvenBehindAClientThatDoesNotRead(@TempDir Path directory)
            throws IOException {
        try (TestKeySpace space = new TestKeySpace(directory)) {
            for (int i = 0; i < 5; i++) {
                space.kv().put(put("k" + i, "v".repeat(500_000)).build());
            }
            var client =
                    new KeySpaceClient(
                            space.cluster().store().node(),
                            EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                            EtcdRequestLimits.DEFAULT,
                            false);
            KeySpaceResponse first =
                    client.execute(
                                    KeySpaceRequest.newBuilder().setRange(range("k", "l")).build(),
                                    KeySpaceClient.AS_NODE)
                            .join();
            MemoryBudget onePage = new MemoryBudget(HeapBudget.ETCD_PAGES, 1);
            Supplier<KvResponse<RangeResponse>> responses =
                    () ->
                            new KvResponse<>(
                                    first.getRange(),
                                    first,
                                    false,
                                    client,
                                    onePage,
                                    KeySpaceClient.AS_NODE);
            StalledClient slow = new StalledClient();
            var sent =
                    CompletableFuture.supplyAsync(
                            () -> responses.get().writeTo(slow, 1_000), Thread::startVirtualThread);
            slow.stalled.join();

            var others = Stream.generate(responses).limit(20).map(KvResponse::toMessage).toList();

            assertThat(others).map(each -> each.join().getKvsCount()).containsOnly(5);
            slow.resumed.complete(true);
            assertThat(sent.join()).isEqualTo(Status.OK);
            assertThat(
                            RangeResponse.parseFrom(slow.received.toByteString())
                                    .equals(others.getFirst().join()))
                    .isTrue();
        }
    }
}
