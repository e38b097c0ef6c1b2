package io.flaredb.rpc.peer;

import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.TlsFailure;
import io.flaredb.proto.node.PeerProbeGrpc;
import io.flaredb.proto.node.PingRequest;
import io.flaredb.proto.node.PingResponse;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.rpc.monitor.ClusterClock;
import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Pings one other server. Thread-safe, if only one thread at a time calls {@link #ping}. */
final class PeerLink implements AutoCloseable {
    /** Ends before the next round, so that a lost ping does not delay the next one. */
    static final Duration TIMEOUT = Duration.ofMillis(1_900);

    /** A stateful firewall or a full accept queue affects only new connections. */
    private static final int PINGS_PER_CONNECTION = 5;

    /** On a slower link, the peer's handshake may time out although the port is open. */
    private static final long MAX_PROMPT_MILLIS = TIMEOUT.toMillis() / 5;

    /** Most of them are sent in quick succession, while the peer's ping is overdue. */
    private static final int MAX_ONE_WAY_PINGS = 5;

    /**
     * A response, and the peer's clocks at that time.
     *
     * @param sentMillis the monotonic time of the ping
     */
    record Sample(PingResponse response, ClusterClock.Reading clocks, long sentMillis) {}

    private final ManagedChannel channel;
    private final ClusterClock clock;
    private final Duration timeout;

    /**
     * The prompt responses since the last ping from the peer. A count, unlike a time, does not grow
     * while either process is paused or the link is down in both directions.
     */
    private final AtomicInteger oneWayPings = new AtomicInteger();

    private volatile @Nullable Sample sample;
    private volatile boolean certificateExpired;
    private volatile boolean inFlight;
    private volatile long peerPingMillis;
    private long sent;

    PeerLink(
            HostAndPort address,
            ChannelCredentials credentials,
            ClusterClock clock,
            Duration timeout) {
        this.channel = RpcChannel.to(address, credentials).directExecutor().build();
        this.clock = clock;
        this.timeout = timeout;
        this.peerPingMillis = clock.monotonicMillis();
    }

    /** Sends a ping. Returns false, without sending it, if the previous one is in flight. */
    boolean ping(PingRequest request) {
        if (inFlight) {
            return false;
        }
        inFlight = true;
        if (++sent % PINGS_PER_CONNECTION == 0 || sample == null) {
            channel.enterIdle(); // The next call connects again, without a backoff.
        }
        PeerProbeGrpc.newStub(channel).withDeadlineAfter(timeout).ping(request, new Receiver());
        return true;
    }

    boolean isInFlight() {
        return inFlight;
    }

    /** Returns the result of the last ping, or null if it failed. */
    @Nullable Sample sample() {
        return sample;
    }

    /** Returns whether the last ping failed because the peer's certificate is not valid now. */
    boolean hasExpiredCertificate() {
        return certificateExpired;
    }

    void onPingFromPeer() {
        peerPingMillis = clock.monotonicMillis();
        oneWayPings.set(0);
    }

    /** Returns whether the peer responds, but has sent no ping for this long although it should. */
    boolean isSilentFor(Duration time) {
        Sample last = sample;
        return last != null
                && last.response().getPingsCaller()
                && clock.monotonicMillis() - peerPingMillis > time.toMillis();
    }

    /** Discards the evidence for {@link #isOneWay}, unless it is complete. */
    void excuseMissingPings() {
        oneWayPings.updateAndGet(count -> count < MAX_ONE_WAY_PINGS ? 0 : count);
    }

    /** Returns whether the peer responds, but its own pings do not arrive. */
    boolean isOneWay() {
        return oneWayPings.get() >= MAX_ONE_WAY_PINGS;
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    private final class Receiver implements StreamObserver<PingResponse> {
        private final long sentMillis = clock.monotonicMillis();

        @Override
        public void onNext(PingResponse response) {
            long roundTripMillis = clock.monotonicMillis() - sentMillis;
            if (roundTripMillis > timeout.toMillis()) {
                return; // This process was paused, so the age of the response is unknown.
            }
            if (!response.getPingsCaller()) {
                oneWayPings.set(0);
            } else if (roundTripMillis <= MAX_PROMPT_MILLIS && !isOneWay()) {
                oneWayPings.incrementAndGet();
            }
            long readMillis = sentMillis + roundTripMillis / 2;
            sample =
                    new Sample(
                            response,
                            new ClusterClock.Reading(
                                    response.getSystemTimeMs() - readMillis,
                                    response.hasClusterTimeMs()
                                            ? OptionalLong.of(
                                                    response.getClusterTimeMs() - readMillis)
                                            : OptionalLong.empty()),
                            sentMillis);
        }

        @Override
        public void onError(Throwable failure) {
            sample = null;
            oneWayPings.set(0);
            certificateExpired =
                    TlsFailure.of(Status.fromThrowable(failure)) == TlsFailure.SERVER_EXPIRED;
            inFlight = false;
        }

        @Override
        public void onCompleted() {
            certificateExpired = false;
            inFlight = false;
        }
    }
}
