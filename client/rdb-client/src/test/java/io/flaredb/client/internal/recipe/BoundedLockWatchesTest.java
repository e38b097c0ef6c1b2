package io.flaredb.client.internal.recipe;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class BoundedLockWatchesTest {
    private static final Bytes KEY = Bytes.utf8("lock");

    private final List<WatchListener> sources = new ArrayList<>();
    private final List<WatchEvent> events = new ArrayList<>();
    private final List<Throwable> errors = new ArrayList<>();

    @Test
    @SuppressWarnings("NullAway") // the filter does not read cursors
    void dropsValuesAndLimitsEachLoad() {
        var unused = new BoundedLockWatches(new Source()).watch(KeyRange.ALL, new Sink());
        WatchListener source = sources.get(0);
        WatchEvent initial = new WatchEvent.Put(KEY, 1, Bytes.utf8("value"), true, null);

        source.onEvent(initial);
        source.onEvent(new WatchEvent.Synced(null));
        for (int i = 0; i < 512; i++) {
            source.onEvent(initial);
        }
        assertThat(events.get(0)).isEqualTo(new WatchEvent.Put(KEY, 1, Bytes.EMPTY, true, null));
        assertThat(errors).isEmpty();

        source.onEvent(initial);
        assertThat(events).hasSize(514);
        assertThat(errors).singleElement().isInstanceOf(UnavailableException.class);
    }

    private final class Source implements AsyncWatches {
        @Override
        public CompletableFuture<Watch> watch(
                KeyRange range, WatchOptions options, WatchListener listener) {
            sources.add(listener);
            return new CompletableFuture<>();
        }

        @Override
        public CompletableFuture<Watch> watch(
                Bytes key, WatchOptions options, WatchListener listener) {
            throw new UnsupportedOperationException();
        }
    }

    private final class Sink implements WatchListener {
        @Override
        public void onEvent(WatchEvent event) {
            events.add(event);
        }

        @Override
        public void onError(Throwable error) {
            errors.add(error);
        }
    }
}
