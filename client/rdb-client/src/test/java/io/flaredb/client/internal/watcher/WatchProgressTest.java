package io.flaredb.client.internal.watcher;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.SubrangeState;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the changes of regions that a cluster cannot produce on demand. */
class WatchProgressTest {
    private static final Bytes A = Bytes.utf8("a");
    private static final Bytes M = Bytes.utf8("m");
    private static final KeyRange RANGE = new KeyRange(A, Bytes.utf8("z"));
    private static final KeyRange LEFT_REGION = new KeyRange(Bytes.EMPTY, M);

    private final List<WatchEvent> events = new ArrayList<>();

    private record Region(long regionId, KeyRange range, RegionContext context)
            implements RegionRef {}

    private WatchProgress scannedUntil(String scanFrom) {
        SubrangeState subrange = new SubrangeState(RANGE, 2, 0, 10, 1, Bytes.utf8(scanFrom));
        return new WatchProgress(new CursorState(1, true, List.of(subrange)), events::add);
    }

    @ParameterizedTest
    @CsvSource({"c, c, m", "m, , m", "q, , q"})
    void splitDividesTheScanBetweenBothParts(String scanFrom, String left, String right) {
        WatchProgress progress = scannedUntil(scanFrom);

        assertThat(progress.split(A, LEFT_REGION)).isTrue();

        assertThat(progress.subrange(A).range()).isEqualTo(new KeyRange(A, M));
        assertThat(progress.subrange(A).scanFrom())
                .isEqualTo(left == null ? null : Bytes.utf8(left));
        assertThat(progress.subrange(M).scanFrom()).isEqualTo(Bytes.utf8(right));
        assertThat(progress.split(A, LEFT_REGION)).isFalse();
    }

    @Test
    void sendsAPositionToAnyRegionThatHasItsKeys() {
        SubrangeState subrange = scannedUntil("c").subrange(A);
        RegionContext context = RegionContext.getDefaultInstance();

        WatchRegionRequest own =
                WatchProgress.request(subrange, new Region(2, LEFT_REGION, context));
        WatchRegionRequest other =
                WatchProgress.request(subrange, new Region(3, LEFT_REGION, context));

        assertThat(own.getEndKey()).isEqualTo(ByteString.copyFromUtf8("m"));
        assertThat(own.getPosition().getLogIndex()).isEqualTo(10);
        assertThat(other.getPosition()).isEqualTo(own.getPosition());
    }

    @Test
    void reportsAResyncOnlyIfKeysOfTheSubrangeWereDelivered() {
        WatchProgress progress = scannedUntil("c");
        progress.split(A, LEFT_REGION);

        progress.resync(M);
        progress.resync(A);
        progress.resync(A);

        assertThat(events)
                .singleElement()
                .isEqualTo(new WatchEvent.Resync(new KeyRange(A, M), progress.cursor()));
    }

    @Test
    void reportsSyncedOnceAfterTheLastScan() {
        WatchProgress progress = scannedUntil("c");
        progress.split(A, LEFT_REGION);
        WatchRegionResponse scanned =
                WatchRegionResponse.newBuilder()
                        .setPosition(WatchPosition.newBuilder().setLogIndex(11))
                        .build();

        progress.advance(M, scanned);
        assertThat(events).isEmpty();
        progress.advance(A, scanned);
        progress.advance(A, scanned);

        assertThat(events).singleElement().isInstanceOf(WatchEvent.Synced.class);
    }
}
