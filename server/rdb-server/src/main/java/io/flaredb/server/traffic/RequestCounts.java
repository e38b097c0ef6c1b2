package io.flaredb.server.traffic;

import java.util.concurrent.atomic.LongAdder;

/** The requests that a replica has executed since the store's last report. Thread-safe. */
public final class RequestCounts {
    final LongAdder reads = new LongAdder();
    final LongAdder writes = new LongAdder();
}
