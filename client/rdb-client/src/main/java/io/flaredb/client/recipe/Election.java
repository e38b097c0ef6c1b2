package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.text.StrictUtf8;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.Watches;
import java.time.Duration;
import java.util.Optional;

/**
 * A leader election: a {@link DistributedLock} whose holder publishes a value, such as its address.
 * The value is that of the CAS key with the election's name. This object holds no resources.
 */
public interface Election {
    /**
     * Waits until the caller is the leader. Candidates are elected in order of arrival. Fails like
     * {@link DistributedLock#acquire}.
     */
    Leadership campaign(Bytes value) throws InterruptedException;

    /** Like {@link #campaign(Bytes)}, with a value in UTF-8. */
    default Leadership campaign(String value) throws InterruptedException {
        return campaign(StrictUtf8.encode("value", value));
    }

    /** Like {@link #campaign}, with the timeout of {@link DistributedLock#tryAcquire}. */
    Optional<Leadership> tryCampaign(Bytes value, Duration timeout) throws InterruptedException;

    /** Like {@link #tryCampaign(Bytes, Duration)}, with a value in UTF-8. */
    default Optional<Leadership> tryCampaign(String value, Duration timeout)
            throws InterruptedException {
        return tryCampaign(StrictUtf8.encode("value", value), timeout);
    }

    /** Returns the current leader, with a linearizable read. */
    Optional<ElectedLeader> leader();

    /**
     * Reports the current leader and then every change, until the returned watch is closed. Needs
     * only read permission. Fails like {@link Watches#watch}.
     */
    Watch observe(ElectionListener listener);

    /** Returns the non-blocking form of this election. */
    AsyncElection async();
}
