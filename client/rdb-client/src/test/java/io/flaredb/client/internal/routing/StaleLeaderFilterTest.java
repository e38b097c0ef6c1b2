package io.flaredb.client.internal.routing;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class StaleLeaderFilterTest {
    private final StaleLeaderFilter leaders = new StaleLeaderFilter();

    @Test
    void acceptsLeaderUntilMarkedStale() {
        assertThat(leaders.accept(1, 2, 7)).isTrue();
        assertThat(leaders.accept(1, 2, 7)).isTrue();
        leaders.markStale(1, 3); // another store
        leaders.markStale(4, 2); // another region
        assertThat(leaders.accept(1, 2, 7)).isTrue();
        leaders.markStale(1, 2);
        assertThat(leaders.accept(1, 2, 7)).isFalse();
    }

    @Test
    void acceptsLeaderAgainInNewTerm() {
        assertThat(leaders.accept(1, 2, 7)).isTrue();
        leaders.markStale(1, 2);
        assertThat(leaders.accept(1, 2, 8)).isTrue();
        assertThat(leaders.accept(1, 3, 9)).isTrue();
    }
}
