package io.flaredb.rpc.auth;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BoundaryMaskTest {
    private static final BoundaryMask MASK =
            new BoundaryMask(new PrefixSet(List.of(utf8("app/"), utf8("tenants/grace/"))));
    private static final List<Bytes> KEYS =
            Stream.concat(
                            Stream.of(
                                            "a",
                                            "app/",
                                            "app/customers/1",
                                            "app0",
                                            "app0/secret",
                                            "tenants/",
                                            "tenants/\0",
                                            "tenants/ada/1",
                                            "tenants/adele/1",
                                            "tenants/grace/",
                                            "tenants/grace/1",
                                            "tenants/grace0",
                                            "tenants/grace0\0",
                                            "tenants/tony/1",
                                            "tenants0")
                                    .map(Bytes::utf8),
                            Stream.of("ffffffffffffffff", "ffffffffffffffff01")
                                    .map(hex -> Bytes.wrap(HexFormat.of().parseHex(hex))))
                    .toList();

    @Test
    void routesKeepEveryVisibleKeyAndGainNone() {
        for (Bytes boundary : KEYS) {
            for (KeyRange region :
                    List.of(
                            new KeyRange(Bytes.EMPTY, boundary),
                            new KeyRange(boundary, Bytes.EMPTY))) {
                KeyRange route = MASK.shrink(region);
                assertThat(route.intersect(region)).isEqualTo(route);
                assertThat(KEYS)
                        .filteredOn(MASK::isVisible)
                        .allMatch(key -> route.contains(key) == region.contains(key));
            }
        }
    }

    @Test
    void gapJoinsTheRoutesAroundAHiddenBoundary() {
        assertThat(KEYS)
                .filteredOn(key -> !MASK.isVisible(key))
                .isNotEmpty()
                .allSatisfy(boundary -> {
                    KeyRange left = MASK.shrink(new KeyRange(Bytes.EMPTY, boundary));
                    KeyRange right = MASK.shrink(new KeyRange(boundary, Bytes.EMPTY));
                    KeyRange gap = MASK.gapAround(boundary);
                    assertThat(gap.contains(boundary)).isTrue();
                    assertThat(gap.startInclusive()).isEqualTo(left.endExclusive());
                    assertThat(gap.endExclusive()).isEqualTo(right.startInclusive());
                });
    }

    @Test
    void gapEndsAtThePrefixesOfTheCaller() {
        assertThat(MASK.gapAround(utf8("tenants/ada/1")))
                .isEqualTo(new KeyRange(utf8("app0\0"), utf8("tenants/grace/")));
        assertThat(MASK.gapAround(utf8("ada@example.com")))
                .isEqualTo(new KeyRange(utf8("\0"), utf8("app/")));
        assertThat(MASK.gapAround(utf8("tenants/tony/1")).endExclusive().toByteArray())
                .containsOnly(0xff);
    }
}
