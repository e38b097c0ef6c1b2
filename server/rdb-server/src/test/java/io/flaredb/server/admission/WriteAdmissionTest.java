package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class WriteAdmissionTest {
    private static final Bytes KEY = Bytes.utf8("k");

    @Test
    void admitsTheEndOfATransactionWhileOtherWritesFillTheBudget(@TempDir Path dataDir) {
        try (StoreNode node = StoreNode.open(dataDir, TestStores.DEFAULTS, _ -> {})) {
            node.join(
                    FakePdClient.ofKeysFrom(ByteString.EMPTY),
                    FakeClusterClient.of(node),
                    "127.0.0.1:1");
            node.start();
            assertThat(node.awaitLeaders(TestStores.DEADLINE)).isTrue();
            RegionPeer region = node.regionOf(KEY);
            WriteAdmission admission = new WriteAdmission(node.engine(), 40 << 10);
            var put = new RaftCommand.Write(new Command.CasPut(KEY, KEY, ExpiryChange.KEEP));
            assertThatThrownBy(() ->
                            IntStream.range(0, 20)
                                    .forEach(_ -> admission.admit(region, put, 10, "")))
                    .hasMessageContaining("[write_memory]");

            var finish = new RaftCommand.Write(new Command.Finish(UUID.randomUUID(), true));
            assertThat(admission.admit(region, finish, 10, "")).isNotNull();
        }
    }
}
