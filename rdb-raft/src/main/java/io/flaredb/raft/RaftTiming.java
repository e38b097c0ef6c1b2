package io.flaredb.raft;

import java.time.Duration;

/**
 * When a group acts of its own accord. A heartbeat is sent ten times per election timeout.
 *
 * @param electionTimeout silence after which a follower looks for a new leader, plus a random part
 *     of {@code electionSpread}; 100 ms to 60 s. With a hundred groups, take 5 s or more
 * @param electionSpread keeps followers from standing for election at the same moment; 50 ms to 60
 *     s
 */
public record RaftTiming(Duration electionTimeout, Duration electionSpread) {
    public static final Duration LONGEST = Duration.ofSeconds(60);

    public RaftTiming {
        check("raft.election-timeout", electionTimeout, Duration.ofMillis(100));
        check("raft.election-spread", electionSpread, Duration.ofMillis(50));
    }

    /** Elections after once to one and a half times so much silence. */
    public static RaftTiming of(Duration electionTimeout) {
        return new RaftTiming(electionTimeout, electionTimeout.dividedBy(2));
    }

    private static void check(String key, Duration value, Duration min) {
        if (value.compareTo(min) < 0 || value.compareTo(LONGEST) > 0) {
            throw new IllegalArgumentException(
                    key + " is " + value + ": allowed are " + min + " to " + LONGEST);
        }
    }
}
