package io.flaredb.raft.jraft.disruptor;

import java.util.concurrent.TimeUnit;

/** A placeholder for the Disruptor class of the same name; see {@link WaitStrategy}. */
public final class TimeoutBlockingWaitStrategy implements WaitStrategy {
    public TimeoutBlockingWaitStrategy(long timeout, TimeUnit unit) {}
}
