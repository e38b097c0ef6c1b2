package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.lease.LeaseSummary;
import io.flaredb.client.lease.Leases;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Lists, finds and inspects leases. Only a cluster administrator may list them, or learn the
 * details of those of other users.
 */
public final class LeaseBrowser {
    public static final int PAGE_SIZE = 50;

    /** The length of a short ID. It bounds the leases that the node reads for an ordinary user. */
    private static final int MIN_USER_DIGITS = 8;

    private static final int MAX_SEARCHED = 1_000;

    private final ConsoleUser user;
    private final Supplier<FlareDb> asNode;

    /**
     * Creates the service.
     *
     * @param asNode supplies the client that searches for a user who may not list leases. This
     *     class then removes the leases of other users from the result.
     */
    public LeaseBrowser(ConsoleUser user, Supplier<FlareDb> asNode) {
        this.user = user;
        this.asNode = asNode;
    }

    /** Consecutive leases, and the ID after which the next page starts if there is one. */
    public record Listing(List<LeaseSummary> rows, @Nullable LeaseId next) {}

    /** A lease and its first keys. */
    public record Details(LeaseSummary lease, List<Bytes> keys, boolean hasMoreKeys) {}

    /** A live lease. It has a summary if the user may inspect it. */
    public record LiveLease(LeaseId id, Optional<LeaseSummary> summary) {}

    public Listing list(@Nullable LeaseId after) {
        List<LeaseSummary> leases = user.db().leases().list(null, after, PAGE_SIZE + 1);
        return leases.size() > PAGE_SIZE
                ? new Listing(leases.subList(0, PAGE_SIZE), leases.get(PAGE_SIZE - 1).id())
                : new Listing(leases, null);
    }

    /** Returns an empty result if the lease has ended. */
    public Optional<Details> inspect(LeaseId id) {
        return user.db().leases().inspect(id, PAGE_SIZE + 1).map(LeaseBrowser::details);
    }

    /**
     * Finds the leases that the user may inspect by the first digits of their IDs.
     *
     * @param prefix 1 to 32 hexadecimal digits in lower case
     */
    public LeaseMatches<LeaseSummary> search(String prefix) {
        boolean admin = user.privileges().isClusterAdmin();
        if (!admin && prefix.length() < MIN_USER_DIGITS) {
            throw new InvalidRequestException(
                    "the ID has %d digits; enter at least %d"
                            .formatted(prefix.length(), MIN_USER_DIGITS));
        }
        List<LeaseSummary> found = reader().find(prefix, admin ? PAGE_SIZE + 1 : MAX_SEARCHED);
        return LeaseMatches.firstOf(found.stream().filter(this::mayInspect).toList());
    }

    /**
     * Returns those of some leases that are live. Unlike a listing, it leaves no audit entry, so a
     * page may repeat it. Any user that knows an ID can also learn from a store whether it is live.
     */
    public List<LiveLease> states(List<LeaseId> ids) {
        Leases leases = reader();
        return ids.stream()
                .flatMap(id -> leases.inspect(id, 0).stream())
                .map(lease ->
                        new LiveLease(
                                lease.id(), Optional.of(summary(lease)).filter(this::mayInspect)))
                .toList();
    }

    private Leases reader() {
        return (user.privileges().isClusterAdmin() ? user.db() : asNode.get()).leases();
    }

    private boolean mayInspect(LeaseSummary lease) {
        return user.privileges().isClusterAdmin()
                || lease.owner().equals(user.identity().userName());
    }

    private static LeaseSummary summary(LeaseInfo lease) {
        return new LeaseSummary(lease.id(), lease.ttl(), lease.remaining(), lease.owner());
    }

    private static Details details(LeaseInfo lease) {
        return new Details(
                summary(lease),
                lease.keys().stream().limit(PAGE_SIZE).toList(),
                lease.keys().size() > PAGE_SIZE);
    }
}
