package io.flaredb.client.internal.transport;

import io.grpc.InsecureChannelCredentials;
import java.time.Duration;

/** Creates pools that have their own event loops. */
public final class TestPools {
    private TestPools() {}

    public static ChannelPool plaintext() {
        return plaintext(Duration.ofMinutes(10));
    }

    static ChannelPool plaintext(Duration idleTimeout) {
        return new ChannelPool(
                new ClientIdentity(InsecureChannelCredentials.create(), null),
                idleTimeout,
                ChannelPool.LOOPS);
    }
}
