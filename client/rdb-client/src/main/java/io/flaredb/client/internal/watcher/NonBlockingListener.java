package io.flaredb.client.internal.watcher;

import io.flaredb.client.watch.WatchListener;

/** A listener of the client itself, which never blocks and therefore needs no listener thread. */
public interface NonBlockingListener extends WatchListener {}
