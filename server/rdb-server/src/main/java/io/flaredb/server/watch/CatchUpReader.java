package io.flaredb.server.watch;

import com.google.common.collect.Lists;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Reads the history once for all watchers that are behind. Confined to a {@link WatchLoop}.
 *
 * <p>One read runs at a time, and every waiting watcher whose position lies in its page receives
 * that page. Reads start alternately at the lowest position, which unites the watchers, and at the
 * watcher that has waited longest, which prevents starvation. No read waits for a slow watcher: the
 * oldest pages are evicted, and their watchers ask again.
 *
 * @param <W> a watcher
 * @param <P> a position in the history
 * @param <E> an event
 */
public final class CatchUpReader<
        W extends CatchUpReader.Subscriber<P>, P extends Comparable<P>, E> {
    // These bound the size of a filter, which becomes less selective instead.
    private static final int MAX_FILTER_RANGES = 1_024;
    private static final int MAX_FILTER_KEY_BYTES = 256;

    /** The part of a history in which a watcher has yet to look for the changes of a range. */
    public record Backlog<P>(KeyRange range, P from, P until) {}

    /** A watcher as the reader sees it. */
    public interface Subscriber<P> {
        /** Only watchers of equal histories share pages. */
        Object history();

        /** Only the end may change while the watcher waits. */
        Backlog<P> backlog();

        /** Returns false to be skipped until the next {@link CatchUpReader#wake}. */
        default boolean acceptsPage() {
            return true;
        }

        /** Ends the wait. */
        void onPageLoaded();
    }

    private final Consumer<Read> source;
    private final WatchResources resources;
    private final SequencedSet<W> waiting = new LinkedHashSet<>();
    private final Map<W, SharedPage<P, E>> pages = new HashMap<>();
    // The oldest first.
    private final SequencedMap<SharedPage<P, E>, Set<W>> holders = new LinkedHashMap<>();
    private long heldBytes;
    private boolean reading;
    private boolean mayHaveWork;
    private boolean startsAtLowest;

    /**
     * Creates a reader.
     *
     * @param source starts a read, and later ends it on the loop. It must not throw.
     */
    public CatchUpReader(WatchResources resources, Consumer<Read> source) {
        this.resources = resources;
        this.source = source;
    }

    /** Requests the first page of a watcher's backlog. The watcher must hold no page. */
    public void await(W watcher) {
        mayHaveWork |= waiting.add(watcher);
    }

    /** Reports that a waiting watcher may accept a page again. */
    public void wake() {
        mayHaveWork = true;
    }

    /** Returns a watcher's page, unless it has been released or evicted. */
    public @Nullable SharedPage<P, E> pageOf(W watcher) {
        return pages.get(watcher);
    }

    /** Releases a watcher's page. A waiting watcher may be released only when it ends. */
    public void release(W watcher) {
        waiting.remove(watcher);
        SharedPage<P, E> page = pages.remove(watcher);
        if (page != null) {
            Set<W> remaining = Objects.requireNonNull(holders.get(page));
            remaining.remove(watcher);
            if (remaining.isEmpty()) {
                holders.remove(page);
                heldBytes -= page.sizeBytes();
            }
        }
    }

    /**
     * Starts a read if one is due. Call it after serving the streams, so that many watchers wait.
     */
    public void startNext() {
        if (reading || !mayHaveWork) {
            return;
        }
        List<W> batch = new ArrayList<>(waiting);
        batch.removeIf(each -> !each.acceptsPage());
        if (batch.isEmpty()) {
            mayHaveWork = false;
            return;
        }
        Object history = batch.getFirst().history();
        batch.removeIf(each -> !each.history().equals(history));
        Comparator<W> byPosition = Comparator.comparing(each -> each.backlog().from());
        startsAtLowest = !startsAtLowest;
        W first = startsAtLowest ? Collections.min(batch, byPosition) : batch.getFirst();
        batch.removeIf(each -> byPosition.compare(each, first) < 0);
        reading = true;
        resources.metrics().historyReads().increment();
        source.accept(new Read(first, batch));
    }

    /** The read of one page. The source must call {@link #complete} or {@link #fail} once. */
    public final class Read {
        private final W first;
        private final List<W> watchers;

        private Read(W first, List<W> watchers) {
            this.first = first;
            this.watchers = watchers;
        }

        /** Returns the watcher at whose position the page starts. */
        public W first() {
            return first;
        }

        /** Returns the watchers that may receive the page, without those that have ended. */
        public List<W> watchers() {
            return watchers.stream().filter(waiting::contains).toList();
        }

        /** Returns the position after which no watcher needs an event. */
        public P until() {
            return Collections.max(Lists.transform(watchers, each -> each.backlog().until()));
        }

        /** Returns a superset of the watched keys. */
        public KeyRangeSet filter() {
            KeyRangeSet exact = new KeyRangeSet();
            watchers.forEach(each ->
                    exact.add(KeyRangeSet.widen(each.backlog().range(), MAX_FILTER_KEY_BYTES)));
            List<KeyRange> ranges = exact.ranges();
            KeyRangeSet coarse = new KeyRangeSet();
            for (List<KeyRange> neighbors :
                    Lists.partition(ranges, 1 + ranges.size() / MAX_FILTER_RANGES)) {
                coarse.add(
                        new KeyRange(
                                neighbors.getFirst().startInclusive(),
                                neighbors.getLast().endExclusive()));
            }
            return coarse;
        }

        /**
         * Passes the page to the watchers that it reaches. The others continue to wait.
         *
         * @param isComplete whether the page has all events of a watcher
         */
        public void complete(SharedPage<P, E> page, Predicate<W> isComplete) {
            reading = false;
            List<W> served =
                    watchers().stream()
                            .filter(each ->
                                    each.backlog().from().compareTo(page.end()) < 0
                                            && isComplete.test(each))
                            .toList();
            if (served.isEmpty()) {
                return;
            }
            heldBytes += page.sizeBytes();
            while (heldBytes > resources.limits().maxUnsentBytes() / 4 && !holders.isEmpty()) {
                List.copyOf(holders.firstEntry().getValue()).forEach(CatchUpReader.this::release);
            }
            holders.put(page, new HashSet<>(served));
            for (W watcher : served) {
                waiting.remove(watcher);
                pages.put(watcher, page);
                watcher.onPageLoaded();
            }
        }

        /** Ends the read without a page. The watchers continue to wait unless they are released. */
        public void fail() {
            reading = false;
            if (waiting.remove(first)) { // the history of another watcher may be readable
                waiting.add(first);
            }
        }
    }
}
