package io.flaredb.rpc.peer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.monitor.ClusterClock;
import io.flaredb.rpc.monitor.ServerCondition;
import io.flaredb.rpc.monitor.ServerCondition.Diagnosis;
import io.flaredb.rpc.monitor.TimeBounds;
import io.grpc.InsecureServerCredentials;
import io.grpc.Status.Code;
import io.grpc.StatusException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the rounds of several monitors by hand, on clocks that only the test moves. */
class PeerMonitorTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final long DAY = Duration.ofDays(1).toMillis();

    private final List<Server> servers = new ArrayList<>();
    private final Server a = new Server();
    private final Server b = new Server();
    private final Server c = new Server();
    private volatile long nanos;

    private final class Server {
        volatile long systemMillis = NOW;
        volatile long clusterId = 1;
        final ClusterClock clock = new ClusterClock(() -> systemMillis, () -> nanos);
        final RpcServer rpc =
                RpcServer.start(
                        HostAndPort.parse("127.0.0.1:0"),
                        InsecureServerCredentials.create(),
                        List.of(),
                        Duration.ZERO);
        final String address = rpc.address().toString();
        final ServerCondition condition;
        final PeerMonitor monitor;

        Server() {
            ServerEnvironment environment = ServerEnvironment.DEFAULT.withPeerMonitoring(clock);
            condition = environment.condition();
            monitor =
                    new PeerMonitor(
                            environment,
                            rpc.address(),
                            () -> clusterId,
                            List.of(),
                            Duration.ofMinutes(1));
            monitor.addSource(() -> servers.stream().map(server -> server.address));
            rpc.add(monitor.service());
            servers.add(this);
        }

        Diagnosis diagnosis() {
            return condition.diagnosis();
        }

        Code checkToken(long expiresMs) {
            AccessPolicy.Builder policy = AccessPolicy.newBuilder();
            policy.addUsersBuilder()
                    .setName("app")
                    .addTokensBuilder()
                    .setId("t")
                    .setExpiresMs(expiresMs);
            AccessControl access = AccessControl.enabled(Set.of(), clock);
            access.update(policy.build());
            try {
                var _ = access.privilegesOf(access.onBehalfOf(CallerIdentity.NODE, "app", "t"));
                return Code.OK;
            } catch (StatusException e) {
                return e.getStatus().getCode();
            }
        }

        void stop() {
            monitor.close();
            rpc.close();
        }
    }

    @AfterEach
    void stop() {
        servers.forEach(Server::stop);
    }

    @Test
    void serverWithAClosedPortLearnsThatItIsUnreachable() {
        agree();
        a.rpc.close();

        runUntil(() -> a.diagnosis().unreachable());

        assertThat(a.diagnosis().impairment()).contains("cannot connect");
        assertThat(b.diagnosis().isImpaired()).isFalse();
        assertThat(c.diagnosis().isImpaired()).isFalse();
    }

    @Test
    void pingIsOverdueOnlyWhileItsSenderStillResponds() {
        agree();
        assertThat(a.monitor.isPingOverdue()).isFalse();

        nanos = Duration.ofSeconds(3).toNanos();
        assertThat(a.monitor.isPingOverdue()).isTrue();
        runRounds(1, servers);
        assertThat(a.monitor.isPingOverdue()).isFalse();

        nanos = Duration.ofSeconds(6).toNanos();
        b.stop();
        c.stop();
        runRounds(1, List.of(a));
        assertThat(a.monitor.isPingOverdue()).isFalse();
    }

    @Test
    void serverWithBusyEventLoopsIsNotUnreachable() {
        agree();
        a.condition.measureLagWith(() -> 1_000);
        runRounds(20, List.of(a));
        assertThat(a.diagnosis().unreachable()).isFalse();
    }

    @Test
    void onePeerOfTwoThatCannotConnectIsNoMajority() {
        agree();

        runRounds(10, List.of(a, b));

        assertThat(a.diagnosis().unreachable()).isFalse();
    }

    @Test
    void serverIsReachableAgainWhenPingsArrive() {
        agree();
        runRounds(20, List.of(a));
        assertThat(a.diagnosis().unreachable()).isTrue();

        runUntil(() -> !a.diagnosis().unreachable());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, -1})
    void jumpOfOneClockIsIgnoredImmediatelyAndThenReported(int days) {
        agree();

        a.systemMillis = NOW + days * DAY;

        assertThat(a.clock.millis()).isEqualTo(NOW);
        runUntil(() -> b.diagnosis().impairedPeers().contains(a.address));
        assertThat(a.diagnosis().impairment())
                .contains(days > 0 ? "86400 s ahead" : "86400 s behind");
        assertThat(servers).allMatch(server -> server.clock.millis() == NOW);
        assertThat(b.diagnosis().isImpaired()).isFalse();

        a.systemMillis = NOW;
        runUntil(() -> !a.diagnosis().isImpaired());
    }

    @ParameterizedTest
    @ValueSource(ints = {1, -1})
    void verifiedTimeContainsTheTrueTimeDespiteOneWrongClock(int days) {
        long wrong = NOW + days * DAY;
        a.systemMillis = wrong;
        agree();
        runRounds(1, servers);
        assertThat(servers)
                .allMatch(
                        server -> TimeBounds.exactly(NOW).equals(server.condition.verifiedTime()));

        c.stop();
        runRounds(1, List.of(a));
        assertThat(a.condition.verifiedTime())
                .isEqualTo(new TimeBounds(Math.min(NOW, wrong), Math.max(NOW, wrong)));

        b.stop();
        runRounds(1, List.of(a));
        assertThat(a.condition.verifiedTime()).isNull();
        assertThat(b.condition.verifiedTime()).isNull();
    }

    @Test
    void timeIsUnverifiedAfterAPauseUntilTheNextPings() {
        agree();
        nanos = Duration.ofMinutes(1).toNanos();
        assertThat(a.condition.verifiedTime()).isNull();

        runRounds(1, List.of(a));
        assertThat(a.condition.verifiedTime()).isEqualTo(TimeBounds.exactly(NOW));
    }

    @Test
    void clocksThatAreSetTogetherAreFollowed() {
        agree();

        servers.forEach(server -> server.systemMillis = NOW - DAY);

        runUntil(() ->
                servers.stream()
                        .allMatch(server ->
                                server.clock.millis() == NOW - DAY
                                        && !server.diagnosis().isImpaired()));
    }

    @Test
    void serverThatStartsWithAWrongClockLearnsTheTimeBeforeItsFirstRound() {
        a.systemMillis = NOW + DAY;

        await().until(() -> {
            a.condition.compareClocks();
            return a.clock.millis() == NOW;
        });
    }

    @Test
    void twoServersKeepTheTimeThatWasAgreedEvenIfTheWrongOneRestarts() {
        agree();
        c.stop();

        a.systemMillis = NOW + DAY;
        runUntil(() -> a.diagnosis().isImpaired());
        assertThat(a.clock.millis()).isEqualTo(NOW);
        assertThat(b.diagnosis().isImpaired()).isFalse();

        a.clock.reset();
        runUntil(() -> a.clock.millis() == NOW);
    }

    @Test
    void twoServersThatNeverAgreedAreBothReportedAndLimitTimestampsToTheEarlierClock() {
        c.stop();
        a.systemMillis = NOW + DAY;

        runUntil(() -> a.diagnosis().isImpaired() && b.diagnosis().isImpaired());

        assertThat(a.diagnosis().impairment()).contains("no majority");
        assertThat(a.clock.limitToUndisputed(a.clock.millis())).isEqualTo(NOW);
    }

    @Test
    void twoServersThatNeverAgreedExpireATokenByTheEarlierClock() {
        c.stop();
        a.systemMillis = NOW + DAY;

        runUntil(() -> a.diagnosis().isImpaired());

        assertThat(a.checkToken(NOW + 1)).isEqualTo(Code.OK);
        assertThat(a.checkToken(NOW)).isEqualTo(Code.UNAUTHENTICATED);
    }

    @Test
    void expiryIsNotFinalUntilTheServerHasReadAnotherClock() {
        b.stop();
        c.stop();

        a.condition.compareClocks();

        assertThat(a.checkToken(NOW + 1)).isEqualTo(Code.OK);
        assertThat(a.checkToken(NOW)).isEqualTo(Code.UNAVAILABLE);
    }

    @Test
    void onlyServerExpiresATokenByItsOwnClock() {
        b.stop();
        c.stop();
        servers.retainAll(List.of(a));

        a.condition.compareClocks();

        assertThat(a.checkToken(NOW)).isEqualTo(Code.UNAUTHENTICATED);
    }

    @Test
    void lastServerFollowsItsOwnClockAfterTheHoldover() {
        agree();
        b.stop();
        c.stop();
        a.systemMillis = NOW + DAY;
        runRounds(10, List.of(a));
        assertThat(a.clock.millis()).isEqualTo(NOW);
        assertThat(a.diagnosis().unreachable()).isFalse();

        nanos = PeerMonitor.MAX_HOLDOVER.plusSeconds(1).toNanos();

        runUntil(() -> a.clock.millis() == NOW + DAY);
    }

    @Test
    void twoServersOnOneMachineCannotMoveTheTimeWhileTheOthersAreCutOff() {
        Server d = new Server();
        agree();
        c.stop();
        d.stop();
        runRounds(2, servers);

        a.systemMillis = NOW + DAY;
        b.systemMillis = NOW + DAY;
        runRounds(5, servers);

        assertThat(a.clock.millis()).isEqualTo(NOW);
    }

    @Test
    void serversOfAnotherClusterHaveNoVote() {
        a.clusterId = 2;
        a.systemMillis = NOW + DAY;

        runRounds(10, servers);

        assertThat(a.clock.millis()).isEqualTo(NOW + DAY);
        assertThat(a.diagnosis().isImpaired()).isFalse();
    }

    @Test
    void serversOfALargeClusterPingEightOthersThatPingThemBack() {
        List<String> all = IntStream.range(0, 30).mapToObj(i -> "db" + i + ":2379").toList();

        for (String self : all) {
            assertThat(PeerMonitor.neighbors(self, all.stream()))
                    .hasSize(8)
                    .allMatch(other -> PeerMonitor.neighbors(other, all.stream()).contains(self));
        }
    }

    private void agree() {
        runUntil(() -> servers.stream().allMatch(server -> server.clock.isAgreed()));
    }

    private void runUntil(Callable<Boolean> condition) {
        await().atMost(Duration.ofSeconds(60))
                .pollInterval(Duration.ofMillis(1))
                .until(() -> {
                    runRounds(1, servers);
                    return condition.call();
                });
    }

    private static void runRounds(int rounds, List<Server> active) {
        for (int i = 0; i < rounds; i++) {
            active.forEach(server -> server.monitor.runRound());
            await().pollInterval(Duration.ofMillis(1))
                    .until(() ->
                            active.stream().noneMatch(server -> server.monitor.hasPingsInFlight()));
        }
    }
}
