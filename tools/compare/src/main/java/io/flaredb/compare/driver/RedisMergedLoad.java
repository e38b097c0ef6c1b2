package io.flaredb.compare.driver;

import io.flaredb.compare.load.LoadClient;

/** Load on Redis by a client that was taught to write less often. */
final class RedisMergedLoad {
    private RedisMergedLoad() {}

    public static void main(String[] arguments) {
        LoadClient.main(arguments, addresses -> new RedisTarget(addresses.getFirst(), true));
    }
}
