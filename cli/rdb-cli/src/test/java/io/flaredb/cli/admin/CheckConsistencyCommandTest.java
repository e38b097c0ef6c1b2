package io.flaredb.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.KeyRange;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFormat;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.admin.ConsistencyReport;
import io.flaredb.client.admin.ConsistencyReport.Computed;
import io.flaredb.client.admin.ConsistencyReport.Missing;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.RequestRates;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

/** Tests the report for replicas that are equal, differ or could not be checked. */
class CheckConsistencyCommandTest {
    private static final ConsistencyReport SAME =
            new ConsistencyReport(
                    2, 70, List.of(new Computed(1, -1, 5, 6), new Computed(3, -1, 5, 6)));
    private static final ConsistencyReport DIFFERENT =
            new ConsistencyReport(
                    9,
                    80,
                    List.of(
                            new Computed(1, 10, 5, 6),
                            new Computed(2, 11, 5, 6),
                            new Missing(3, "is down")));

    @Test
    void distinguishesDifferingReplicasFromUncheckedOnes() {
        assertThat(CheckConsistencyCommand.differ(SAME)).isFalse();
        assertThat(CheckConsistencyCommand.differ(DIFFERENT)).isTrue();
        ConsistencyReport down =
                new ConsistencyReport(
                        1, 7, List.of(new Computed(1, 10, 5, 6), new Missing(2, "is down")));
        assertThat(CheckConsistencyCommand.differ(down)).isFalse();
        assertThat(down.isConsistent()).isFalse();
    }

    @Test
    void continuesAfterAnUnavailableRegion() {
        List<ConsistencyReport> checks =
                CheckConsistencyCommand.checkAll(
                        () -> List.of(info(1), info(9)),
                        id -> {
                            if (id == 1) {
                                throw new UnavailableException("no leader");
                            }
                            return DIFFERENT;
                        });

        assertThat(checks)
                .containsExactly(
                        new ConsistencyReport(
                                1,
                                0,
                                List.of(new Missing(4, "no leader"), new Missing(5, "no leader"))),
                        DIFFERENT);
        assertThat(CheckConsistencyCommand.failure(checks))
                .hasMessage(
                        "region 1: no replica was checked: no leader; region 9: replicas differ;"
                                + " region 9: the replica on store 3 was not checked: is down")
                .extracting(CommandException::exitCode)
                .isEqualTo(ExitCode.FAILED);
    }

    @Test
    void reportsAnUncheckedRegionAsUnavailable() {
        List<ConsistencyReport> checks =
                CheckConsistencyCommand.checkAll(
                        () -> List.of(info(1)),
                        id -> {
                            throw new UnavailableException("no leader");
                        });

        assertThat(CheckConsistencyCommand.failure(checks))
                .hasMessage("region 1: no replica was checked: no leader")
                .extracting(CommandException::exitCode)
                .isEqualTo(ExitCode.UNAVAILABLE);
        assertThat(CheckConsistencyCommand.failure(List.of(SAME))).isNull();
    }

    @Test
    void followsRegionsThatSplitOrMergeDuringTheCheck() {
        var listed = new AtomicReference<>(List.of(info(1)));

        var checks =
                CheckConsistencyCommand.checkAll(
                        () -> listed.getAndSet(List.of(info(2))),
                        id -> {
                            if (id == 1) {
                                throw new InvalidRequestException("region 1 does not exist");
                            }
                            return SAME;
                        });

        assertThat(checks).containsExactly(SAME);
    }

    private static String json(ConsistencyReport... checks) {
        return new JsonFormat(Encoding.UTF8).format(CheckConsistencyCommand.json(List.of(checks)));
    }

    private static RegionInfo info(long id) {
        return new RegionInfo(
                id,
                KeyRange.ALL,
                new RegionInfo.Epoch(1, 1),
                List.of(4L, 5L),
                OptionalLong.empty(),
                0,
                0,
                0,
                0,
                RegionInfo.Health.UNKNOWN,
                "",
                RequestRates.ZERO);
    }

    @Test
    void comparesEntryCounts() {
        ConsistencyReport counts =
                new ConsistencyReport(
                        1, 7, List.of(new Computed(1, 10, 5, 6), new Computed(2, 10, 5, 7)));
        assertThat(CheckConsistencyCommand.differ(counts)).isTrue();
    }

    @Test
    void showsEachReplicaOnALine() {
        assertThat(CheckConsistencyCommand.table(List.of(SAME, DIFFERENT)).lines())
                .containsExactly(
                        "REGION  INDEX  STORE  CHECKSUM          RAW  CAS  RESULT",
                        "2       70     1      ffffffffffffffff  5    6    same",
                        "2       70     3      ffffffffffffffff  5    6    same",
                        "9       80     1      000000000000000a  5    6    differs",
                        "9       80     2      000000000000000b  5    6    differs",
                        "9       80     3      -                 -    -    none");
    }

    @Test
    void reportsAllDetailsInJson() {
        assertThat(json(SAME))
                .isEqualTo(
                        "{\"consistent\":true,\"regions\":[{\"id\":\"2\",\"consistent\":true,"
                                + "\"index\":70,\"replicas\":["
                                + "{\"store\":\"1\",\"checksum\":\"ffffffffffffffff\","
                                + "\"raw_keys\":5,\"cas_keys\":6},"
                                + "{\"store\":\"3\",\"checksum\":\"ffffffffffffffff\","
                                + "\"raw_keys\":5,\"cas_keys\":6}]}]}");
        assertThat(json(SAME, DIFFERENT))
                .startsWith("{\"consistent\":false,")
                .contains("{\"store\":\"3\",\"missing\":\"is down\"}");
    }
}
