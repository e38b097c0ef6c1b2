package io.flaredb.server.region;

import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.TestStores;
import java.nio.file.Path;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A new region is to begin at the first of its peers, whose store may be down. */
@Timeout(120)
class FirstLeaderTest {
    private static final int MANY = 1_000;

    @TempDir Path dir;

    @Test
    void staysWithThoseThatAreThere() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            stores.start(1); // a member, of no use alone
            stores.stop(1);
            stores.start(2);
            stores.start(3);

            // Between two attempts to hand over there is time for one or two.
            await().atMost(TestStores.DEADLINE).until(() -> takesWrites(stores.leader(), MANY));
        }
    }

    private static boolean takesWrites(RegionPeer leader, int inARow) {
        try {
            for (int i = 0; i < inARow; i++) {
                Bytes key = Bytes.utf8("k" + i);
                leader.propose(new RaftCommand.Write(new Command.RawPut(key, key))).join();
            }
            return true;
        } catch (CompletionException e) {
            return false;
        }
    }
}
