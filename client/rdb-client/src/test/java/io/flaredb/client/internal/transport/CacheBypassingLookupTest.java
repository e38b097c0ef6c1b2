package io.flaredb.client.internal.transport;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.net.InetAddresses;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.StringJoiner;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CacheBypassingLookupTest {
    private static final InetAddress OLD = InetAddresses.forString("10.0.0.1");
    private static final InetAddress NEW = InetAddresses.forString("10.0.0.2");

    @TempDir Path dir;

    @Test
    void prefersTheHostsFileToTheCachedAddressAfterAFailure() throws IOException {
        Path hosts = Files.writeString(dir.resolve("hosts"), "10.0.0.2 alias n1 # moved\n");
        DirectNameService direct = new DirectNameService(hosts, null, dir.resolve("absent"));
        CacheBypassingLookup lookup =
                new CacheBypassingLookup(host -> List.of(OLD), direct::addressesOf);

        assertThat(lookup.addressesOf("N1")).containsExactly(OLD);
        assertThat(lookup.addressesOf("N1")).containsExactly(NEW, OLD);
        assertThat(lookup.addressesOf("unlisted")).containsExactly(OLD);
    }

    @Test
    void bypassesACachedUnknownHost() throws IOException {
        CacheBypassingLookup lookup =
                new CacheBypassingLookup(
                        host -> {
                            throw new UnknownHostException(host);
                        },
                        host -> host.equals("n1") ? List.of(NEW) : List.of());

        assertThatThrownBy(() -> lookup.addressesOf("n1")).isInstanceOf(UnknownHostException.class);
        assertThat(lookup.addressesOf("n1")).containsExactly(NEW);
        assertThatThrownBy(() -> lookup.addressesOf("n2")).isInstanceOf(UnknownHostException.class);
    }

    @Test
    void queriesDnsInTheSearchDomains() throws IOException {
        Path hosts = Files.writeString(dir.resolve("hosts"), "");
        Path resolvConf =
                Files.writeString(
                        dir.resolve("resolv.conf"), "search a.local b.local\noptions ndots:5\n");
        try (DatagramSocket server = new DatagramSocket(0, InetAddresses.forString("127.0.0.1"))) {
            new Thread(() -> serveDns(server, "n1.flaredb.b.local"), "dns-server").start();
            DirectNameService direct =
                    new DirectNameService(
                            hosts, "dns://127.0.0.1:" + server.getLocalPort(), resolvConf);

            Awaitility.await() // a query times out on an overloaded machine
                    .atMost(Duration.ofSeconds(30))
                    .until(() -> direct.addressesOf("n1.flaredb"), List.of(NEW)::equals);
            assertThat(direct.addressesOf("n2.flaredb")).isEmpty();
        }
    }

    /** Responds with one A record for the known name, and with NXDOMAIN for other names. */
    private static void serveDns(DatagramSocket server, String known) {
        byte[] bytes = new byte[512];
        try {
            while (true) {
                DatagramPacket packet = new DatagramPacket(bytes, bytes.length);
                server.receive(packet);
                StringJoiner name = new StringJoiner(".");
                int offset = 12;
                for (; bytes[offset] != 0; offset += bytes[offset] + 1) {
                    name.add(new String(bytes, offset + 1, bytes[offset], US_ASCII));
                }
                boolean exists = name.toString().equals(known);
                ByteBuffer response = ByteBuffer.wrap(bytes).position(offset + 5);
                response.putShort(2, (short) (exists ? 0x8180 : 0x8183));
                if (exists && response.getShort(offset + 1) == 1) {
                    response.putShort(6, (short) 1); // one record: name, A, IN, TTL, address
                    response.putShort((short) 0xc00c).putInt(0x0001_0001).putInt(30);
                    response.putShort((short) 4).put(NEW.getAddress());
                }
                packet.setLength(response.position());
                server.send(packet);
            }
        } catch (IOException closed) {
            // The test has ended.
        }
    }
}
