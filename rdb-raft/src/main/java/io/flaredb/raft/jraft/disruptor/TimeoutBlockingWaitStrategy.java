package io.flaredb.raft.jraft.disruptor;

import java.util.concurrent.TimeUnit;

/** Means nothing here, see {@link WaitStrategy}. */
public final class TimeoutBlockingWaitStrategy implements WaitStrategy {
    public TimeoutBlockingWaitStrategy(long timeout, TimeUnit unit) {}
}
