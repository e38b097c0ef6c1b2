package io.flaredb.client.watch;

/** Receives the events of a watch on bytes. {@link WatchObserver} describes the callbacks. */
@FunctionalInterface
public interface WatchListener extends WatchObserver<WatchEvent> {}
