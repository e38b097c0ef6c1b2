package io.flaredb.server.contention;

import java.util.Comparator;

/**
 * The age of a transaction or an update in the contention for a key. A lower rank is older.
 *
 * <p>A transaction has its timestamp from the oracle. An update must work without the oracle, so it
 * adopts the timestamp of the youngest contender for its key, as in a Lamport clock. It thereby
 * follows the present contenders and precedes all later ones, whatever the clocks say.
 *
 * @param arrival orders the updates with one timestamp; 0 for a transaction
 * @param user keeps a user who guesses a timestamp from changing the reservation of another
 */
public record Rank(long timestamp, long arrival, String user) implements Comparable<Rank> {
    static final Rank OLDEST = new Rank(Long.MIN_VALUE, 0, "");

    /** The rank of a write without priority. */
    static final Rank NONE = new Rank(Long.MAX_VALUE, Long.MAX_VALUE, "");

    private static final Comparator<Rank> ORDER =
            Comparator.comparingLong(Rank::timestamp)
                    .thenComparingLong(Rank::arrival)
                    .thenComparing(Rank::user);

    boolean isByArrival() {
        return arrival != 0 && !equals(NONE);
    }

    @Override
    public int compareTo(Rank other) {
        return ORDER.compare(this, other);
    }
}
