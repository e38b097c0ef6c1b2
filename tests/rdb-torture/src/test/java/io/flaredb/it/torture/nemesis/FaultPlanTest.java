package io.flaredb.it.torture.nemesis;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class FaultPlanTest {
    private static final Set<FaultType> ALL = EnumSet.allOf(FaultType.class);

    @Test
    void isDeterministicForASeed() {
        assertThat(rounds(1, 100)).isEqualTo(rounds(1, 100)).isNotEqualTo(rounds(2, 100));
    }

    @Test
    void includesEveryFaultTypeEarly() {
        Set<FaultType> drawn =
                rounds(3, 2 * ALL.size()).stream()
                        .flatMap(round -> round.faults().stream())
                        .collect(Collectors.toSet());

        assertThat(drawn).isEqualTo(ALL);
    }

    @Test
    void neverCombinesTwoFaultsThatLoseData() {
        assertThat(rounds(4, 2_000))
                .allSatisfy(round ->
                        assertThat(round.faults().stream().filter(FaultType::mayLoseData))
                                .hasSizeLessThan(2));
    }

    @Test
    void everySeedHasEachPartialNetworkFaultAloneEarly() {
        for (int seed = 0; seed < 100; seed++) {
            assertThat(rounds(seed, ALL.size()))
                    .as("seed %d", seed)
                    .map(FaultPlan.Round::faults)
                    .contains(List.of(FaultType.CLOSED_PORT), List.of(FaultType.CLIENT_PARTITION));
        }
    }

    private static List<FaultPlan.Round> rounds(long seed, int count) {
        FaultPlan plan = new FaultPlan(seed, ALL);
        return Stream.generate(plan::next).limit(count).toList();
    }
}
