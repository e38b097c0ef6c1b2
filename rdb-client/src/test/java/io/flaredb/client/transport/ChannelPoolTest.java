package io.flaredb.client.transport;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.HostAndPort;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class ChannelPoolTest {
    private static final HostAndPort FORMER = Addresses.parse("127.0.0.1:1");
    private static final HostAndPort PRESENT = Addresses.parse("127.0.0.1:2");

    @Test
    void closesIdleConnectionWhenAnotherIsOpened() {
        try (ChannelPool channels =
                new ChannelPool(
                        new ClientIdentity(InsecureChannelCredentials.create(), null),
                        Duration.ZERO)) {
            ManagedChannel former = channels.channel(FORMER);
            ManagedChannel present = channels.channel(PRESENT);

            assertThat(former.isShutdown()).isTrue();
            assertThat(present.isShutdown()).isFalse();
            assertThat(channels.channel(PRESENT)).isSameAs(present);
        }
    }

    @Test
    void supportsIpv6AddressesAndHostNames() {
        try (ChannelPool channels = new ChannelPool(InsecureChannelCredentials.create())) {
            for (String address : List.of("[::1]:2379", "[fe80::1%lo]:2379", "pd.example:2379")) {
                assertThat(channels.channel(Addresses.parse(address)).authority())
                        .isEqualTo(address);
            }
        }
    }

    @Test
    void keepsRecentlyUsedConnection() {
        try (ChannelPool channels = new ChannelPool(InsecureChannelCredentials.create())) {
            ManagedChannel former = channels.channel(FORMER);
            channels.channel(PRESENT);

            assertThat(channels.channel(FORMER)).isSameAs(former);
            assertThat(former.isShutdown()).isFalse();
        }
    }
}
