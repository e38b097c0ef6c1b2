package io.flaredb.server;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The regions that a store requests when it bootstraps a cluster. All stores of a new cluster must
 * request the same regions.
 *
 * @param replicas the number of replicas of each region, between 1 and 7. Bootstrap waits for this
 *     many stores.
 * @param splitKeys the region boundaries in strictly ascending order, or empty for a single region
 */
public record InitialRegions(int replicas, List<Bytes> splitKeys) {
    /** One region with one replica. */
    public static final InitialRegions DEFAULT = new InitialRegions(1, List.of());

    private static final int MAX_REPLICAS = 7;

    public InitialRegions {
        splitKeys = List.copyOf(splitKeys);
        if (replicas < 1 || replicas > MAX_REPLICAS) {
            throw new IllegalArgumentException(
                    "initial-replicas is "
                            + replicas
                            + "; it must be between 1 and "
                            + MAX_REPLICAS);
        }
        checkSplitKeys("initial-regions", splitKeys);
    }

    /**
     * Checks that split keys are valid keys in strictly ascending order.
     *
     * @param subject starts the message of the {@link IllegalArgumentException}
     */
    public static List<Bytes> checkSplitKeys(String subject, List<Bytes> splitKeys) {
        Bytes previous = Bytes.EMPTY;
        for (Bytes key : splitKeys) {
            @Nullable String problem = SizeLimits.keyProblem(key.size());
            if (problem != null) {
                throw new IllegalArgumentException(subject + ": " + problem);
            }
            if (key.compareTo(previous) <= 0) {
                throw new IllegalArgumentException(
                        "%s has %s after %s; split keys must be unique and in ascending order"
                                .formatted(subject, key, previous));
            }
            previous = key;
        }
        return splitKeys;
    }
}
