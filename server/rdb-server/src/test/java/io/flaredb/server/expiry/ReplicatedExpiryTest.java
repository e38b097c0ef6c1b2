package io.flaredb.server.expiry;

import static io.flaredb.server.expiry.ExpiryFixture.VALUE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.server.region.RegionException;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Expiry on three replicas, through leader changes and clock faults. */
class ReplicatedExpiryTest {
    private static ExpiryFixture cluster;

    @BeforeAll
    static void start(@TempDir Path dir) {
        cluster = new ExpiryFixture(dir, 1, 2, 3);
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    /** etcd-io/etcd#15247 */
    @Test
    void aStalledFormerLeaderCannotExpireARenewedKey() {
        Bytes key = Bytes.utf8("renewed");
        RaftCommand expire = new RaftCommand.Expire(List.of(key));
        cluster.transferTo(1);
        cluster.put(key, 10_000);
        cluster.transferTo(2);
        ExpiryFixture.await(() -> !cluster.peer(1).isLeader());
        cluster.advanceOn(60_000, 1); // by its clock, even the renewed deadline has passed
        cluster.advance(5_000);
        cluster.put(key, 10_000);

        assertThatThrownBy(() -> cluster.peer(1).propose(expire).join())
                .hasCauseInstanceOf(RegionException.class);
        cluster.transferTo(1);
        cluster.advance(9_999);
        cluster.assertNotDue(key);

        cluster.advance(2);
        cluster.awaitExpired(key);
    }

    /** etcd-io/etcd#9395 */
    @Test
    void repeatedElectionsNeitherRestartNorShortenATtl() {
        Bytes key = Bytes.utf8("elections");
        cluster.put(key, 9_000);
        for (int i = 0; i < 6; i++) {
            cluster.transferTo(cluster.leader().self().getStoreId() % 3 + 1);
            cluster.advance(1_500);
            cluster.assertNotDue(key);
        }
        cluster.advance(1);
        cluster.awaitExpired(key);
    }

    @Test
    void changesOfTheWallClocksDoNotShortenATtl() {
        Bytes key = Bytes.utf8("jumps");
        cluster.put(key, 10_000);
        for (int days : List.of(1, -2, 1)) {
            cluster.moveWallClocks(Duration.ofDays(days));
            cluster.assertNotDue(key);
        }
        cluster.transferTo(cluster.leader().self().getStoreId() % 3 + 1);
        cluster.advance(10_000);
        cluster.assertNotDue(key);

        cluster.advance(1);
        cluster.awaitExpired(key);
    }

    @Test
    void leaderThatIsElectedRightAfterTheClocksWereSetShortensNoTtl() {
        Bytes key = Bytes.utf8("set");
        cluster.transferTo(2);
        cluster.put(key, 3_600_000);
        cluster.assertNotDue(key); // the followers have now finished applying the put

        cluster.moveWallClocks(Duration.ofDays(1));
        cluster.transferTo(3);

        cluster.assertNotDue(key);
        cluster.write(new Command.CasDelete(key)).join();
    }

    @Test
    void aWriteThatRacesWithExpiryEitherConflictsOrSurvives() {
        List<Bytes> keys = IntStream.range(0, 600).mapToObj(i -> Bytes.utf8("race" + i)).toList();
        List<ExpiryChange> changes = List.of(new ExpiryChange.After(60_000), ExpiryChange.CLEAR);
        List<CasStep> steps = new ArrayList<>();
        keys.forEach(key -> steps.add(new CasStep.Swap(key, 0, VALUE, new ExpiryChange.After(5))));
        List<Long> versions =
                ((CommandResult.BatchSwapped) cluster.write(new Command.CasBatch(steps)).join())
                        .versions();

        List<CompletableFuture<CommandResult>> results = new ArrayList<>();
        for (int i = 0; i < keys.size(); i++) {
            if (i == 100) {
                results.getLast().join();
                cluster.advance(6);
            } else if (i == 500) {
                cluster.awaitExpired(keys.getLast());
            }
            results.add(
                    cluster.write(
                            new Command.CompareAndSwap(
                                    keys.get(i), versions.get(i), VALUE, changes.get(i % 2))));
        }

        assertThat(results.getFirst().join()).isInstanceOf(CommandResult.Swapped.class);
        assertThat(results.getLast().join()).isEqualTo(new CommandResult.Conflict(0, null));
        List<CompletableFuture<CommandResult>> recreated = new ArrayList<>();
        for (int i = 0; i < keys.size(); i++) {
            recreated.add(
                    results.get(i).join() instanceof CommandResult.Swapped
                            ? results.get(i)
                            : cluster.write(
                                    new Command.CompareAndSwap(
                                            keys.get(i), 0, VALUE, ExpiryChange.KEEP)));
        }
        // An expiry that the leader decided on before those writes.
        cluster.leader().propose(new RaftCommand.Expire(keys)).join();
        cluster.awaitReplicas();
        for (int i = 0; i < keys.size(); i++) {
            long version = ((CommandResult.Swapped) recreated.get(i).join()).version();
            assertThat(version).isGreaterThan(versions.get(i));
            for (long store = 1; store <= 3; store++) {
                assertThat(cluster.node(store).engine().getHeader(keys.get(i)).version())
                        .isEqualTo(version);
            }
        }
    }
}
