package io.flaredb.client.internal.spi;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.admin.StoreInfo;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.meta.Region;
import io.grpc.MethodDescriptor;
import java.util.List;
import java.util.function.LongFunction;

/**
 * The administrative part of a {@link Backend}. Methods block at most until the deadline, ignore
 * interrupts, and throw a {@link FlareDbException}. Implementations are thread-safe.
 */
public interface AdminBackend {
    /** Calls a read-only RPC of the placement driver, with the request for a cluster ID. */
    <Q, R> R queryPd(MethodDescriptor<Q, R> method, LongFunction<Q> request, Deadline deadline);

    /**
     * Like {@link #queryPd}, for an idempotent RPC that changes metadata.
     *
     * @param unknownOutcome starts the message if the outcome is unknown, for example "the store
     *     may have been removed"
     */
    <Q, R> R changePd(
            MethodDescriptor<Q, R> method,
            LongFunction<Q> request,
            String unknownOutcome,
            Deadline deadline);

    /** Probes each member of the placement driver. An embedded store lists none. */
    List<MemberProbe> probePdMembers(Deadline deadline);

    /** Returns its leader's warnings if the region could commit a write now. Writes nothing. */
    List<String> checkWritable(RegionInfo region, Deadline deadline);

    List<StoreInfo> stores(Deadline deadline);

    CompactionResult compactStore(long storeId, Deadline deadline);

    List<RegionInfo> regions(Deadline deadline);

    /**
     * Merges a region into its left neighbor on the same stores. A request that may have been
     * applied is not retried.
     */
    Region mergeRegion(RegionInfo target, long sourceId, Deadline deadline);
}
