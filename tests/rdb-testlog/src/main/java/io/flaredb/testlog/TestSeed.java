package io.flaredb.testlog;

import java.util.concurrent.ThreadLocalRandom;

/** The seed that all randomized tests of one JVM share. {@code -Dflaredb.seed=N} replays it. */
public final class TestSeed {
    static final String PROPERTY = "flaredb.seed";

    /** At most 18 digits and not negative, so that the scripts accept it too. */
    static final long VALUE =
            System.getProperty(PROPERTY) == null
                    ? ThreadLocalRandom.current().nextLong(1_000_000_000_000_000_000L)
                    : Long.parseLong(System.getProperty(PROPERTY));

    private TestSeed() {}

    /** Returns the seed, and prints it to the log of the calling test class. */
    public static long get() {
        System.out.println("seed " + VALUE);
        return VALUE;
    }
}
