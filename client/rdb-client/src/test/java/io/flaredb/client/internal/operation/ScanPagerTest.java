package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class ScanPagerTest {
    private static final int PAGES = 100_000;
    private static final KeyRange REST = new KeyRange(Bytes.utf8("k"), Bytes.EMPTY);

    private final Deadline distantDeadline = Deadline.after(Duration.ofSeconds(60));
    private int pages;

    /** Returns the next page, whose only entry is its page number. */
    private Page<Integer> nextPage() {
        pages++;
        return new Page<>(List.of(pages), pages < PAGES ? REST : null);
    }

    @Test
    void collectsManyCompletedPagesWithoutStackOverflow() {
        List<Integer> found =
                ScanPager.<Integer>all(
                                (range, limit, deadline) ->
                                        CompletableFuture.completedFuture(nextPage()),
                                KeyRange.ALL,
                                Integer.MAX_VALUE,
                                distantDeadline)
                        .join();

        assertThat(found).hasSize(PAGES).isSorted();
    }

    @Test
    void findsGreatestKeyBelowAnEndKey() {
        byte[] longest = new byte[SizeLimits.MAX_KEY_BYTES];
        Arrays.fill(longest, (byte) 0xff);
        assertThat(ScanPager.lastKeyBefore(Bytes.EMPTY)).isEqualTo(Bytes.of(longest));
        assertThat(ScanPager.lastKeyBefore(Bytes.of(longest).next())).isEqualTo(Bytes.of(longest));
        assertThat(ScanPager.lastKeyBefore(Bytes.utf8("k").next())).isEqualTo(Bytes.utf8("k"));
        longest[0] = 'j';
        assertThat(ScanPager.lastKeyBefore(Bytes.utf8("k"))).isEqualTo(Bytes.of(longest));
    }

    @Test
    void stopsAtTheLimit() {
        List<Integer> found =
                ScanPager.<Integer>all(
                                (range, limit, deadline) ->
                                        CompletableFuture.supplyAsync(this::nextPage),
                                KeyRange.ALL,
                                3,
                                distantDeadline)
                        .join();

        assertThat(found).containsExactly(1, 2, 3);
    }

    /** Iterates over an endless range of full pages, and returns the requested page sizes. */
    private List<Integer> requestedPageSizes(long limit) {
        List<Integer> requestedPageSizes = new ArrayList<>();
        Iterator<Integer> found =
                new ScanPager.PagingIterator<>(
                        (range, pageLimit) -> {
                            requestedPageSizes.add(pageLimit);
                            return new Page<>(Collections.nCopies(pageLimit, 0), REST);
                        },
                        KeyRange.ALL,
                        limit);
        int count = 0;
        for (; found.hasNext(); found.next()) {
            count++;
        }
        assertThat(count).isEqualTo(limit);
        return requestedPageSizes;
    }

    @Test
    void requestsNoMoreThanRemainingLimit() {
        assertThat(requestedPageSizes(0)).containsExactly(0);
        assertThat(requestedPageSizes(1)).containsExactly(1);
        assertThat(requestedPageSizes(1_000)).containsExactly(1_000);
        assertThat(requestedPageSizes(2_500)).containsExactly(1_000, 1_000, 500);
    }

    @Test
    void readsPagesLazily() {
        Iterator<Integer> entries =
                new ScanPager.PagingIterator<>(
                        (range, pageLimit) -> nextPage(), KeyRange.ALL, Long.MAX_VALUE);

        assertThat(entries.next()).isEqualTo(1);
        assertThat(pages).isEqualTo(1);
    }
}
