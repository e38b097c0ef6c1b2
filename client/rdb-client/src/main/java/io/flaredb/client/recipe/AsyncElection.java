package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.text.StrictUtf8;
import io.flaredb.client.watch.Watch;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link Election}. Its futures behave like those of {@link
 * AsyncDistributedLock}.
 */
public interface AsyncElection {
    /** See {@link Election#campaign}. */
    CompletableFuture<Leadership> campaign(Bytes value);

    /** Like {@link #campaign(Bytes)}, with a value in UTF-8. */
    default CompletableFuture<Leadership> campaign(String value) {
        return campaign(StrictUtf8.encode("value", value));
    }

    /** See {@link Election#tryCampaign}. */
    CompletableFuture<Optional<Leadership>> tryCampaign(Bytes value, Duration timeout);

    /** Like {@link #tryCampaign(Bytes, Duration)}, with a value in UTF-8. */
    default CompletableFuture<Optional<Leadership>> tryCampaign(String value, Duration timeout) {
        return tryCampaign(StrictUtf8.encode("value", value), timeout);
    }

    /** See {@link Election#leader}. */
    CompletableFuture<Optional<ElectedLeader>> leader();

    /** See {@link Election#observe}. */
    CompletableFuture<Watch> observe(ElectionListener listener);
}
