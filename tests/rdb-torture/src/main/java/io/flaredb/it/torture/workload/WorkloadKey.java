package io.flaredb.it.torture.workload;

import io.flaredb.bytes.Bytes;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.random.RandomGenerator;

/** A key of the workload, used until its history reaches a size limit. Thread-safe. */
final class WorkloadKey {
    /** The checking time grows faster than the length of a history. */
    private static final int MAX_CALLS = 1_500;

    /** The checker must try each unknown outcome at every later point. */
    private static final int MAX_UNKNOWN = 12;

    private final String name;
    private final int region;
    private final AtomicInteger calls = new AtomicInteger();
    private final AtomicInteger unknown = new AtomicInteger();

    /** The version that a client observed last, which is usually the current one. */
    private volatile long version;

    WorkloadKey(String name, int region) {
        this.name = name;
        this.region = region;
    }

    String name() {
        return name;
    }

    Bytes bytes() {
        return Bytes.utf8(name);
    }

    int region() {
        return region;
    }

    void countCall() {
        calls.incrementAndGet();
    }

    void countUnknown() {
        unknown.incrementAndGet();
    }

    boolean isHistoryFull() {
        return calls.get() >= MAX_CALLS || unknown.get() >= MAX_UNKNOWN;
    }

    /** Returns an expected version that is usually current, and sometimes stale or 0. */
    long guessedVersion(RandomGenerator random) {
        long seen = version;
        return switch (random.nextInt(12)) {
            case 0 -> 0;
            case 1 -> Math.max(0, seen - 1);
            default -> seen;
        };
    }

    void sawVersion(long seen) {
        version = seen;
    }
}
