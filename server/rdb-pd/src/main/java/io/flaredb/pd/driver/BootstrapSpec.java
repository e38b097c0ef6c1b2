package io.flaredb.pd.driver;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
import io.flaredb.pd.execution.SchedulingAdmin;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The initial region layout that a store requests for a new cluster.
 *
 * @param replicas the number of replicas of each region
 * @param splitKeys the region boundaries, in strictly ascending order
 */
public record BootstrapSpec(int replicas, List<ByteString> splitKeys) {
    private static final int MAX_REPLICAS = SchedulingAdmin.MAX_REPLICAS;

    /** All initial regions, the next peer ID and the settings must fit into one write batch. */
    private static final int MAX_SPLIT_KEYS = SizeLimits.MAX_BATCH_ENTRIES - 3;

    /** Keeps the response, which has each key twice, below gRPC's default limit of 4 MiB. */
    private static final int MAX_SPLIT_KEY_BYTES = 1024 * 1024;

    private static final int MAX_PRINTED_KEYS = 3;

    /**
     * Validates the layout, and throws {@link PlacementDriverException.InvalidRequest} if it is
     * invalid.
     */
    public BootstrapSpec {
        splitKeys = List.copyOf(splitKeys);
        InvalidRequest.checkBetween(
                "replica count", Integer.toUnsignedLong(replicas), 1, MAX_REPLICAS);
        if (splitKeys.size() > MAX_SPLIT_KEYS) {
            throw new PlacementDriverException.InvalidRequest(
                    "%d split keys were given; the maximum is %d"
                            .formatted(splitKeys.size(), MAX_SPLIT_KEYS));
        }
        RequestLimits.checkAtMost(
                "the size of all split keys in bytes",
                splitKeys.stream().mapToLong(ByteString::size).sum(),
                MAX_SPLIT_KEY_BYTES);
        Bytes previous = Bytes.EMPTY;
        for (ByteString splitKey : splitKeys) {
            @Nullable String problem = SizeLimits.keyProblem(splitKey.size());
            if (problem != null) {
                throw new PlacementDriverException.InvalidRequest("invalid split key: " + problem);
            }
            Bytes key = Bytes.wrap(splitKey.toByteArray());
            if (key.compareTo(previous) <= 0) {
                throw new PlacementDriverException.InvalidRequest(
                        "split key %s follows %s; split keys must be strictly ascending"
                                .formatted(key, previous));
            }
            previous = key;
        }
    }

    /** Describes the layout for error messages. A long list of split keys is abbreviated. */
    @Override
    public String toString() {
        String replicaText = " of " + replicas + (replicas == 1 ? " replica" : " replicas");
        if (splitKeys.isEmpty()) {
            return "1 region" + replicaText;
        }
        return splitKeys.stream()
                .limit(MAX_PRINTED_KEYS)
                .map(key -> Bytes.wrap(key.toByteArray()).toString())
                .collect(
                        Collectors.joining(
                                ", ",
                                splitKeys.size() + 1 + " regions" + replicaText + " split at ",
                                splitKeys.size() > MAX_PRINTED_KEYS ? ", ..." : ""));
    }
}
