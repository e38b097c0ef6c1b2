package io.flaredb.server.traffic;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.NotApplied;
import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.RegionTraffic;
import io.flaredb.proto.pd.StoreTraffic;
import io.flaredb.rpc.monitor.ServerStatus.RequestTotals;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.grpc.Status;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class TrafficMeterTest {
    private long nanos;
    private final TrafficMeter meter = new TrafficMeter(() -> nanos);
    private final RequestCounts region = new RequestCounts();
    private final Map<Long, RequestCounts> regions = Map.of(7L, region, 8L, new RequestCounts());

    @Test
    void reportsEachClientRequestOnceAndOmitsIdleRegions() {
        for (var method :
                List.of(
                        KvMethod.CAS_GET,
                        KvMethod.COMMIT,
                        KvMethod.TXN_FINISH,
                        KvMethod.LEASE_GET,
                        KvMethod.LEASE_KEEP_ALIVE)) {
            Runnable succeed = meter.start(method, region);
            nanos += 1_000;
            succeed.run();
        }
        assertThat(meter.report(regions)).as("the period is too short").isEmpty();

        StoreTraffic report = nextReport();
        assertThat(report.getRegionsList())
                .containsExactly(
                        RegionTraffic.newBuilder().setRegionId(7).setReads(1).setWrites(1).build());
        assertThat(report.getReadLatenciesMap()).isEqualTo(Map.of(1_023L, 1L));
        assertThat(nextReport()).isEqualTo(StoreTraffic.newBuilder().setDurationMs(2_000).build());
    }

    @Test
    void reportsErrorsOnceButNotRedirectsOrTheMistakesOfClients() {
        RequestErrors errors = meter.errors();
        List.of(
                        Status.OK,
                        Status.INVALID_ARGUMENT,
                        Status.PERMISSION_DENIED,
                        Status.UNAVAILABLE,
                        Status.RESOURCE_EXHAUSTED,
                        Status.RESOURCE_EXHAUSTED.withCause(new IllegalStateException("counted")),
                        Status.UNAVAILABLE.withCause(
                                new BlockedException(RejectionReason.WAIT_MEMORY)))
                .forEach(errors::record);
        errors.reject(RegionErrors.serverIsBusy(RejectionReason.KEY_LOCKED).error());
        errors.reject(RegionErrors.storeNotWritable("full").error());
        for (NotLeader error :
                List.of(
                        NotLeader.getDefaultInstance(),
                        NotLeader.newBuilder().setLeader(Peer.newBuilder().setId(1)).build())) {
            errors.record(
                    KvMethod.COMMIT,
                    KvMethod.COMMIT.errorResponse(
                            RegionError.newBuilder().setNotLeader(error).build()));
        }
        errors.record(KvMethod.COMMIT, CommitResponse.newBuilder().setTimestamp(1).build());
        errors.record(
                KvMethod.COMMIT,
                CommitResponse.newBuilder().setConflict(NotApplied.getDefaultInstance()).build());
        meter.start(KvMethod.RAW_GET, region).run();

        StoreTraffic report = nextReport();
        assertThat(report.getConflicts()).isEqualTo(1);
        assertThat(report.getFailed()).isEqualTo(2);
        var rejected =
                Map.of(
                        "limit_exceeded",
                        1L,
                        "wait_memory",
                        1L,
                        "key_locked",
                        1L,
                        "not_writable",
                        1L);
        assertThat(report.getRejectedMap()).isEqualTo(rejected);
        assertThat(nextReport().getRejectedMap()).isEmpty();
        meter.start(KvMethod.RAW_GET, region).run();
        assertThat(meter.totals(regions.values()))
                .isEqualTo(new RequestTotals(2, 0, 2, rejected, 1));
    }

    @Test
    void busyStoreCountsExactlyAndScalesItsLatencySample() {
        for (int period = 0; period < 2; period++) {
            for (int i = 0; i < 20_000; i++) {
                meter.start(KvMethod.RAW_GET, region).run();
            }
            StoreTraffic report = nextReport();
            assertThat(report.getReads()).isEqualTo(20_000);
            assertThat(report.getReadLatenciesOrThrow(0))
                    .isBetween(10_000L, 30_000L); // over 20 standard deviations
        }
    }

    private StoreTraffic nextReport() {
        nanos += 2_000_000_000;
        return meter.report(regions).orElseThrow();
    }
}
