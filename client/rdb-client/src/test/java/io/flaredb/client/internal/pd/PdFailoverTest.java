package io.flaredb.client.internal.pd;

import static io.flaredb.client.scripted.SingleStoreFixture.KEY;
import static io.flaredb.client.scripted.SingleStoreFixture.LONG_TIMEOUT;
import static io.flaredb.client.scripted.SingleStoreFixture.VALUE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.MemberProbe;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.TestPools;
import io.flaredb.client.scripted.ScriptedDeadlines;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.PdRedirect;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests how the client finds and follows the leader of three scripted PD members. */
class PdFailoverTest {
    private final ScriptedStore store = new ScriptedStore();
    private final ScriptedServer storeServer = ScriptedServer.start(store);
    private final ScriptedPlacementDriver oracle = new ScriptedPlacementDriver();
    private final List<ScriptedPlacementDriver> members = new ArrayList<>();
    private final List<ScriptedServer> servers = new ArrayList<>();

    @BeforeEach
    void start() {
        for (int i = 0; i < 3; i++) {
            ScriptedPlacementDriver member = new ScriptedPlacementDriver();
            member.everythingOn(storeServer.address());
            members.add(member);
            servers.add(ScriptedServer.start(member));
        }
        announce(0, 0, 1, 2);
    }

    @AfterEach
    void stop() {
        servers.forEach(ScriptedServer::close);
        storeServer.close();
    }

    private String address(int member) {
        return servers.get(member).address();
    }

    private String allAddresses() {
        return address(0) + ", " + address(1) + "," + address(2);
    }

    private PdMember member(int index) {
        return PdMember.newBuilder().setId(index + 1L).setAddress(address(index)).build();
    }

    /** Reports the leader, or none for -1, to some of the members. */
    private void announce(int leader, int... recipients) {
        for (int index : recipients) {
            ScriptedPlacementDriver member = members.get(index);
            String redirect = leader < 0 ? "" : address(leader);
            member.redirect = index == leader ? null : redirect;
            member.timestamps =
                    request -> {
                        if (index != leader) {
                            throw PdRedirect.to(redirect, "not the leader");
                        }
                        return oracle.allocate(request);
                    };
            member.membership =
                    GetClusterInfoResponse.newBuilder()
                            .addAllMembers(List.of(member(0), member(1), member(2)))
                            .setLeaderId(leader + 1L)
                            .setResponder(member(index))
                            .build();
        }
    }

    private void pause(int member) {
        members.get(member).hangs = () -> true;
        members.get(member).timestamps = request -> null;
    }

    private void assertServedBy(int leader, FlareDb db) {
        int before = members.get(leader).timestampCounts.size();
        db.tso().next();
        assertThat(members.get(leader).timestampCounts).hasSizeGreaterThan(before);
        db.raw().put(KEY, VALUE);
        assertThat(db.cluster().stores()).hasSize(1);
    }

    @Test
    void learnsTheMembersFromOneEndpointAndSurvivesItsLoss() {
        try (FlareDb db = FlareDb.connect(address(0), LONG_TIMEOUT)) {
            assertServedBy(0, db);

            servers.get(0).stop();
            announce(2, 1, 2);

            assertServedBy(2, db);
        }
    }

    @Test
    void findsTheLeaderThroughAFollower() {
        try (FlareDb db = FlareDb.connect(address(1), LONG_TIMEOUT)) {
            assertServedBy(0, db);
        }
    }

    @Test
    void skipsDeadAndPausedEndpoints() {
        servers.get(0).stop();
        announce(2, 2);
        pause(1);
        try (FlareDb db = FlareDb.connect(allAddresses(), LONG_TIMEOUT)) {
            assertServedBy(2, db);
        }
    }

    @Test
    void followsRedirectsAfterALeadershipTransfer() {
        try (FlareDb db = FlareDb.connect(allAddresses(), LONG_TIMEOUT)) {
            db.tso().next();
            announce(1, 0, 1, 2);
            db.tso().next();
            announce(2, 0, 1, 2);

            db.raw().put(KEY, VALUE); // the first route lookup goes to the former leader

            assertThat(members.get(2).lookups).hasPositiveValue();
            assertServedBy(2, db);
        }
    }

    @Test
    void leavesAPausedLeaderThatHasBeenReplaced() {
        try (FlareDb db = FlareDb.connect(allAddresses(), LONG_TIMEOUT)) {
            db.tso().next();

            pause(0);
            announce(1, 1, 2);

            assertServedBy(1, db);
        }
    }

    @Test
    void namesEveryMemberIfThereIsNoLeader() {
        servers.get(0).stop();
        announce(-1, 1, 2);
        ScriptedDeadlines deadlines = new ScriptedDeadlines();
        AtomicInteger retries = new AtomicInteger();
        deadlines.expireAtRetryAfter(() -> retries.incrementAndGet() >= 3);
        try (FlareDb db = deadlines.connect(allAddresses(), LONG_TIMEOUT)) {
            assertThatThrownBy(() -> db.raw().get(KEY))
                    .isInstanceOf(UnavailableException.class)
                    .hasMessageContainingAll(
                            "found no leader", address(0), address(1) + " knows no leader");
        }
    }

    @Test
    void rejectsAMalformedOrOversizedList() {
        assertThatThrownBy(() -> FlareDb.connect("a:1,,b:2"))
                .isInstanceOf(InvalidRequestException.class);
        assertThatThrownBy(() -> FlareDb.connect("a:1,".repeat(64) + "a:1"))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("the list has 65 endpoints; the maximum is 64");
    }

    @Test
    void healthDoesNotBlameTheMemberThatRespondsAtAForwardedPort() {
        announce(-1, 0);
        try (ScriptedServer forwarded = ScriptedServer.start(members.get(0));
                FlareDb db = FlareDb.connect(forwarded.address(), LONG_TIMEOUT)) {
            servers.forEach(ScriptedServer::stop);

            assertThat(db.cluster().health().problems())
                    .filteredOn(problem -> problem.startsWith("node"))
                    .containsExactly(
                            "node " + address(1) + " does not respond",
                            "node " + address(2) + " does not respond");
        }
    }

    @Test
    void probesMembersOnlyUntilTheDeadline() {
        List<HostAndPort> leader = List.of(HostAndPort.parseReachable(address(0)));
        AtomicBoolean expired = new AtomicBoolean();
        Deadline deadline = Deadline.after(LONG_TIMEOUT.timeout(), expired::get);

        try (Timer timer = new Timer("test-timer");
                ChannelPool channels = TestPools.plaintext()) {
            var connection = new PdConnection(leader, channels, timer);
            PlacementClient client = new PlacementClient(connection, new RetryLoop(timer));
            client.route(KEY, deadline).join(); // finds the leader
            members.get(0).hangs =
                    () -> {
                        expired.set(true); // while the leader lists the members
                        return false;
                    };

            // Both members would respond to a probe that had any time.
            assertThat(
                            new PdAdmin(connection, client)
                                    .probeMembers(
                                            deadline.withMinAttemptNanos(deadline::timeoutNanos)))
                    .extracting(MemberProbe::isUp)
                    .containsExactly(true, false, false);
        }
    }
}
