package io.flaredb.client.admin;

import io.flaredb.bytes.KeyRange;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * The load of the whole cluster during about 2 seconds. Immutable.
 *
 * @param time when the placement driver took the sample, on its clock, in whole milliseconds
 * @param readLatency empty if no read was timed; a busy store times a random subset of its requests
 * @param writeLatency empty if no write was timed
 * @param ranges at most 64 disjoint ranges that had requests, in key order. If more regions had
 *     requests, the busiest keep their own ranges, and the others are merged with their neighbours
 *     and any idle regions between them. Region boundaries above 512 bytes lower the limit, down to
 *     8.
 */
public record ActivitySample(
        Instant time,
        RequestRates rates,
        Optional<Latency> readLatency,
        Optional<Latency> writeLatency,
        List<RangeRates> ranges) {
    /**
     * The time that requests spent in the stores that executed them, with a resolution of about 6%.
     */
    public record Latency(Duration p50, Duration p99) {}

    /** The request rates of one region, or the sum over consecutive regions. */
    public record RangeRates(KeyRange range, RequestRates rates) {}

    public ActivitySample {
        ranges = List.copyOf(ranges);
    }
}
