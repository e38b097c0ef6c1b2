package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.ElectionListener;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import java.util.Optional;

/** Translates the watch events of an election's key into leader changes. */
final class ElectionObserver implements WatchListener {
    private final Bytes name;
    private final ElectionListener listener;
    private final RangeMirror mirror;
    private boolean reported;

    ElectionObserver(Bytes name, ElectionListener listener) {
        this.name = name;
        this.listener = listener;
        this.mirror = new RangeMirror(new KeyRange(name, name.next()));
    }

    static Optional<ElectedLeader> toLeader(Optional<VersionedValue> entry) {
        return entry.map(found -> new ElectedLeader(found.value(), found.version()));
    }

    @Override
    public void onEvent(WatchEvent event) {
        boolean changed = !mirror.apply(event).isEmpty();
        if (changed || (!reported && mirror.isSynced())) {
            reported = true;
            listener.onLeader(toLeader(Optional.ofNullable(mirror.entries().get(name))));
        }
    }

    @Override
    public void onError(Throwable error) {
        listener.onError(error);
    }
}
