package io.flaredb.client.internal.watcher;

import io.flaredb.client.watch.WatchListener;

/** A listener of the client itself, which needs a listener thread only to call the application. */
public interface InternalListener extends WatchListener {
    /** Returns whether the next callback may block. */
    boolean mayBlock();
}
