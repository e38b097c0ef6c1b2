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
    void closesAConnectionThatNobodyUsesWhenAnotherIsMade() {
        try (ChannelPool channels =
                new ChannelPool(InsecureChannelCredentials.create(), Duration.ZERO)) {
            ManagedChannel former = channels.to(FORMER);
            ManagedChannel present = channels.to(PRESENT);

            assertThat(former.isShutdown()).isTrue();
            assertThat(present.isShutdown()).isFalse();
            assertThat(channels.to(PRESENT)).isSameAs(present);
        }
    }

    @Test
    void leadToAddressesOfEachKind() {
        try (ChannelPool channels = new ChannelPool(InsecureChannelCredentials.create())) {
            for (String address : List.of("[::1]:2379", "[fe80::1%lo]:2379", "pd.example:2379")) {
                assertThat(channels.to(Addresses.parse(address)).authority()).isEqualTo(address);
            }
        }
    }

    @Test
    void keepsConnectionsThatWereUsedOfLate() {
        try (ChannelPool channels = new ChannelPool(InsecureChannelCredentials.create())) {
            ManagedChannel former = channels.to(FORMER);
            channels.to(PRESENT);

            assertThat(channels.to(FORMER)).isSameAs(former);
            assertThat(former.isShutdown()).isFalse();
        }
    }
}
