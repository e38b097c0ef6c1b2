package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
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

    /** See {@link Election#tryCampaign}. */
    CompletableFuture<Optional<Leadership>> tryCampaign(Bytes value, Duration timeout);

    /** See {@link Election#leader}. */
    CompletableFuture<Optional<ElectedLeader>> leader();

    /** See {@link Election#observe}. */
    CompletableFuture<Watch> observe(ElectionListener listener);
}
