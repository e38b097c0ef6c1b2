package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.Outage;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class LeaseCommandsTest extends StateMachineFixture {
    private static final Bytes KEY = Bytes.utf8("key");
    private static final long TTL = 1_000;

    private CommandResult at(long millis, Command command) {
        return ((DedupResult.Applied) at(millis, new RaftCommand.Write(command))).result();
    }

    private DedupResult at(long millis, RaftCommand.ClientCommand command) {
        return ((ApplyResult.Completed) log(new RaftCommand.Stamped(millis, command))).outcome();
    }

    private ApplyResult log(RaftCommand command) {
        return machine(engine)
                .apply(
                        List.of(
                                new KvStateMachine.CommittedEntry(
                                        engine.appliedIndex(REGION) + 1, command)),
                        new RecordingAdmin())
                .getFirst();
    }

    private static Command grantTo(String owner) {
        return new Command.GrantLease(42, TTL, 2, 3, owner, false);
    }

    private Bytes grant(long millis, String owner) {
        return ((CommandResult.LeaseGranted) at(millis, grantTo(owner))).leaseId();
    }

    private boolean survivesExpiry(long millis, Bytes lease) {
        return survivesExpiry(millis, lease, Outage.NONE);
    }

    private boolean survivesExpiry(long millis, Bytes lease, Outage outage) {
        at(millis, new Command.ExpireLeases(List.of(lease), outage, false));
        return engine.getLease(lease) != null;
    }

    private static Command renew(Bytes... leases) {
        return new Command.RenewLeases(List.of(leases), "alice");
    }

    private static CommandResult renewed(Long... ttls) {
        return new CommandResult.LeasesRenewed(List.of(ttls));
    }

    private static Command attach(Bytes lease) {
        return new Command.CasPut(KEY, KEY, new ExpiryChange.Attach(lease));
    }

    /** Scenario 10: the expiry was decided before the renewal, but is logged after it. */
    @Test
    void delayedExpiryDoesNotEndARenewedLease() {
        Bytes lease = grant(100, "alice");
        assertThat(survivesExpiry(1_100, lease)).isTrue();
        assertThat(at(1_200, renew(lease))).isEqualTo(renewed(TTL));

        assertThat(survivesExpiry(1_150, lease)).isTrue();
        assertThat(survivesExpiry(2_200, lease)).isTrue();
        assertThat(survivesExpiry(2_201, lease)).isFalse();
    }

    @Test
    void leaseGetsThreeGracePeriodsPerRenewal() {
        Bytes lease = grant(1, "alice");
        assertThat(survivesExpiry(10_000, lease, new Outage(10_000, 9_000))).isTrue();
        assertThat(at(11_000, renew(lease))).isEqualTo(renewed(TTL));

        for (long now = 20_000; now <= 32_000; now += 6_000) {
            assertThat(survivesExpiry(now, lease, new Outage(now, 0))).isTrue();
            engine.replicas().flush();
            reopen();
        }
        assertThat(survivesExpiry(37_000, lease, new Outage(37_000, 0))).isTrue();
        assertThat(survivesExpiry(37_001, lease, new Outage(37_001, 0))).isFalse();
    }

    @Test
    void leaseThatWasRenewedAfterAnOutageGetsNoGracePeriod() {
        Bytes lease = grant(1, "alice");
        assertThat(at(10_000, renew(lease))).isEqualTo(renewed(TTL));

        assertThat(survivesExpiry(11_001, lease, new Outage(10_000, 9_000))).isFalse();
    }

    @Test
    void endedLeaseNeverReturns() {
        Bytes lease = grant(1, "alice");
        assertThat(survivesExpiry(5_000, lease)).isFalse();
        engine.replicas().flush();
        reopen();

        Bytes next = grant(5_000, "alice");
        assertThat(next).isNotEqualTo(lease);
        assertThat(at(5_000, renew(lease, next))).isEqualTo(renewed(0L, TTL));
        assertThat(at(5_000, new Command.RevokeLease(lease, null, false)))
                .isEqualTo(new CommandResult.LeaseEnded(lease));
    }

    @Test
    void leaseFromBeforeARecoveryCannotBeRenewedAndItsIdIsNotReused() {
        Bytes old = grant(1, "alice");
        log(new RaftCommand.RaiseVersionBase(1_000));
        Bytes next = grant(1, "alice");

        assertThat(ByteBuffer.wrap(next.unsafeArray()).getLong(Long.BYTES)).isEqualTo(1_001);
        assertThat(at(500, renew(old, next))).isEqualTo(renewed(0L, TTL));
        assertThat(survivesExpiry(1_001, old)).isTrue();
        assertThat(survivesExpiry(1_002, old)).isFalse();
    }

    @Test
    void writeThatNamesAnEndedLeaseOfTheRegionChangesNothing() {
        Bytes live = grant(1, "alice");
        Bytes ended = grant(1, "alice");
        at(1, new Command.RevokeLease(ended, "alice", false));
        Command batch =
                new Command.CasBatch(
                        List.of(
                                new CasStep.Put(KEY, KEY, new ExpiryChange.Attach(live)),
                                new CasStep.Put(KEY.next(), KEY, new ExpiryChange.Attach(ended))));

        assertThat(at(1, attach(ended))).isEqualTo(new CommandResult.LeaseEnded(ended));
        assertThat(at(1, batch)).isEqualTo(new CommandResult.LeaseEnded(ended));
        assertThat(engine.getVersioned(KEY)).isNull();
    }

    @Test
    void retriesReturnTheFirstResult() {
        Bytes lease = grant(1, "alice");
        List<Command> commands =
                List.of(
                        grantTo("alice"),
                        grantTo("alice"),
                        attach(lease),
                        new Command.RevokeLease(lease, "bob", false),
                        new Command.RevokeLease(lease, "alice", false));
        Map<RaftCommand.ClientCommand, CommandResult> results = new LinkedHashMap<>();
        for (Command command : commands) {
            var write =
                    new RaftCommand.IdempotentWrite(
                            new ClientRequestId(
                                    1, 1, results.size() + 1, 1, ClientRequestId.NO_OWNER),
                            1,
                            command);
            results.put(write, ((DedupResult.Applied) at(1, write)).result());
        }

        assertThat(results.values())
                .extracting(result -> result.getClass().getSimpleName())
                .containsExactly(
                        "LeaseGranted", "TooManyLeases", "Swapped", "LeaseDenied", "Written");
        results.forEach((write, first) ->
                assertThat(at(1, write)).isEqualTo(new DedupResult.Duplicate(first)));
    }

    @Test
    void deniedRenewalRenewsNoLease() {
        Bytes own = grant(1, "alice");
        Bytes other = grant(1, "bob");

        assertThat(at(900, renew(own, other))).isEqualTo(new CommandResult.LeaseDenied(other));
        assertThat(survivesExpiry(1_002, own)).isFalse();
    }

    @Test
    void limitsCountTheStoredLeasesOfEachOwnerAndOfTheRegion() {
        Bytes first = grant(1, "alice");
        grant(1, "alice");
        assertThat(at(1, grantTo("alice"))).isEqualTo(new CommandResult.TooManyLeases(true, 2));
        grant(1, "bob");
        engine.replicas().flush();
        reopen();
        try (ApplyBatch discarded = machine(engine).newBatch()) {
            discarded.apply(new Command.RevokeLease(first, null, false));
        }

        assertThat(at(1, grantTo("carol"))).isEqualTo(new CommandResult.TooManyLeases(false, 3));
        at(1, new Command.RevokeLease(first, null, false));
        assertThat(at(1, grantTo("alice"))).isInstanceOf(CommandResult.LeaseGranted.class);
    }

    @Test
    void rejectsAPrefixWhoseLeaseIdIsInTheNextRegion() {
        Bytes boundary = Bytes.wrap(ByteBuffer.allocate(9).putLong(42).array());
        KvStateMachine machine =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, new KeyRange(Bytes.EMPTY, boundary)),
                        null,
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        try (ApplyBatch batch = machine.newBatch()) {
            assertThatThrownBy(() -> batch.apply(grantTo("alice")))
                    .hasMessageContaining("outside the region");
        }
    }
}
