package io.flaredb.etcd.mvcc;

import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;

/** The memory budgets of the etcd API. All key spaces of a process share them. */
public final class EtcdMemory {
    public static final MemoryBudget LARGE_REQUESTS =
            new MemoryBudget(HeapBudget.ETCD_LARGE_REQUESTS);
    public static final MemoryBudget PAGES = new MemoryBudget(HeapBudget.ETCD_PAGES);
    public static final MemoryBudget WATCH_REQUESTS =
            new MemoryBudget(HeapBudget.ETCD_WATCH_REQUESTS);
    public static final MemoryBudget POLICY_WAITS = new MemoryBudget(HeapBudget.ETCD_POLICY_WAITS);

    private EtcdMemory() {}
}
