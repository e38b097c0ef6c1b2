package io.flaredb.client.internal.administration;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RegionInfo.Health;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.client.admin.ServerVersion;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.spi.MemberProbe.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class HealthAdvisorTest {
    @Test
    void healthyClusterNeedsNoAdvice() {
        assertThat(advise(members(3), List.of(), region(Health.HEALTHY, 1, 2, 3))).isEmpty();
    }

    @Test
    void stoppedNodeIsOneCauseThoughItRunsAStoreAndAMember() {
        List<Advice> advice =
                advise(members(3, 3), List.of(store(3)), region(Health.UNDER_REPLICATED, 1, 2, 3));

        assertThat(advice).hasSize(1);
        assertThat(advice.getFirst().situation())
                .isEqualTo("node db3:1 (store 3) is not responding");
        assertThat(advice.getFirst().risk())
                .isEqualTo("one more failure can stop 1 of 1 region and the placement driver");
        assertThat(String.join("\n", advice.getFirst().steps()))
                .contains("start db3:1", "do not stop", "'flaredb store remove 3'")
                .doesNotContain("recover");
    }

    @Test
    void fiveReplicasSurviveAnotherFailure() {
        Advice advice =
                advise(
                                members(5, 5),
                                List.of(store(5)),
                                region(Health.UNDER_REPLICATED, 1, 2, 3, 4, 5))
                        .getFirst();

        assertThat(advice.risk()).contains("can still survive another failure");
    }

    @Test
    void storeWithoutReplicasCanBeRemoved() {
        Advice advice =
                advise(members(3), List.of(store(5)), region(Health.HEALTHY, 1, 2, 3)).getFirst();

        assertThat(advice.risk()).startsWith("nothing");
        assertThat(advice.steps()).contains("if it will not return, run 'flaredb store remove 5'");
    }

    @Test
    void restartComesBeforeTheRecoveryOfARegion() {
        Advice advice =
                advise(
                                members(3),
                                List.of(store(3), store(4), store(5)),
                                region(Health.UNAVAILABLE, 1, 4, 5),
                                region(Health.UNDER_REPLICATED, 1, 2, 3))
                        .getFirst();

        assertThat(advice.risk()).startsWith("the keys of 1 of 2 regions are unavailable");
        assertThat(advice.steps().getFirst()).startsWith("start db3:1, db4:1 and db5:1");
        assertThat(advice.steps().getLast()).contains("--lost-stores 4,5'", "can lose writes");
    }

    @Test
    void storesThatHaveLostTheirAddressesAreStartedAtOthers() {
        List<Advice> advice =
                advise(
                        members(3),
                        List.of(store(4, ""), store(5, "")),
                        region(Health.UNAVAILABLE, 1, 4, 5));

        assertThat(advice).hasSize(1);
        assertThat(advice.getFirst().risk()).contains("are unavailable");
        assertThat(advice.getFirst().steps().getFirst())
                .startsWith("start store 4 at a free address and store 5 at a free address with");
        assertThat(advice.getFirst().steps().getLast()).contains("--lost-stores 4,5'");
    }

    @Test
    void storeWithoutAnAddressAndADiskIsNotReplacedAtItsAddress() {
        Advice advice =
                advise(members(3), List.of(store(3, "")), region(Health.UNDER_REPLICATED, 1, 2, 3))
                        .getFirst();

        assertThat(advice.situation())
                .isEqualTo("node without an address (store 3) is not responding");
        assertThat(advice.steps().getLast()).startsWith("if the disk is lost, add a node");
    }

    @Test
    void regionThatIsOnlyElectingALeaderNeedsNoRecovery() {
        Advice advice =
                advise(members(3, 3), List.of(store(3)), region(Health.UNAVAILABLE, 1, 2, 3))
                        .getFirst();

        assertThat(advice.toString()).doesNotContain("recover");
    }

    @Test
    void nodeOnAnEmptyDirectoryIsRestartedWithItsOwn() {
        List<MemberProbe> members = new ArrayList<>(members(2, 2));
        members.add(new MemberProbe(3, "db3:1", Result.WIPED, ""));

        Advice advice = HealthAdvisor.withoutPd(members);

        assertThat(advice.situation())
                .startsWith(
                        "node db2:1 is not responding and node db3:1 is running without the cluster's data");
        assertThat(advice.steps().getFirst())
                .startsWith("check the --data-dir and the mount of db3:1");
    }

    @Test
    void separateMemberIsReplacedByItsOwnId() {
        MemberProbe silent = new MemberProbe(9, "pd:1", Result.SILENT, "");
        List<MemberProbe> members = List.of(members(2).get(0), members(2).get(1), silent);

        Advice advice = advise(members, List.of(), region(Health.HEALTHY, 1, 2, 3)).getFirst();

        assertThat(advice.risk()).isEqualTo("one more failure can stop the placement driver");
        assertThat(advice.steps().getLast()).contains("'flaredb pd member remove 9'");
    }

    @Test
    void recoveryOfThePdIsSuggestedOnlyWithoutAMajority() {
        Advice lost = HealthAdvisor.withoutPd(members(3, 1, 3));

        assertThat(lost.situation()).startsWith("nodes db1:1 and db3:1 are not responding");
        assertThat(lost.steps().getFirst()).startsWith("start db1:1 and db3:1");
        assertThat(lost.steps().getLast()).contains("'flaredb recover pd --endpoints db2:1'");
        assertThat(HealthAdvisor.withoutPd(members(3, 1)).toString()).doesNotContain("recover");
    }

    private static List<Advice> advise(
            List<MemberProbe> members, List<StoreInfo> stopped, RegionInfo... regions) {
        List<StoreInfo> stores =
                LongStream.rangeClosed(1, 5).mapToObj(HealthAdvisorTest::store).toList();
        return new HealthAdvisor(members, stores, stopped, List.of(regions)).advise();
    }

    private static List<MemberProbe> members(int count, long... silent) {
        return LongStream.rangeClosed(1, count)
                .mapToObj(id -> {
                    boolean isSilent = LongStream.of(silent).anyMatch(each -> each == id);
                    return new MemberProbe(
                            id, "db" + id + ":1", isSilent ? Result.SILENT : Result.UP, "");
                })
                .toList();
    }

    private static StoreInfo store(long id) {
        return store(id, "db" + id + ":1");
    }

    private static StoreInfo store(long id, String address) {
        return new StoreInfo(
                id,
                address,
                StoreInfo.State.UP,
                Optional.empty(),
                Optional.empty(),
                OptionalLong.empty(),
                StoreInfo.Lifecycle.ACTIVE,
                Map.of(),
                new ServerVersion("", 0));
    }

    private static RegionInfo region(Health health, long... stores) {
        return new RegionInfo(
                1,
                KeyRange.ALL,
                new RegionInfo.Epoch(1, 1),
                LongStream.of(stores).boxed().toList(),
                OptionalLong.empty(),
                1,
                0,
                0,
                0,
                health,
                "",
                RequestRates.ZERO);
    }
}
