package io.flaredb.compare.driver;

import io.flaredb.compare.load.LoadClient;

/**
 * The client process for Redis with flush consolidation, which batches commands into fewer socket
 * writes.
 */
final class RedisMergedLoad {
    private RedisMergedLoad() {}

    public static void main(String[] arguments) {
        LoadClient.main(arguments, addresses -> RedisTarget.factory(addresses.getFirst(), true));
    }
}
