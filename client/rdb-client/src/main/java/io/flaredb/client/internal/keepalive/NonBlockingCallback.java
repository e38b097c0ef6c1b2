package io.flaredb.client.internal.keepalive;

/**
 * A loss callback of the client itself. It runs on the thread that detects the loss, so it never
 * waits behind the application's callbacks.
 */
@FunctionalInterface
public interface NonBlockingCallback extends Runnable {}
