package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.cas.CasHeader;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.meta.RegionBounds;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests how TTLs and attachments interact with deduplication, versions and a full disk. */
final class ExpiringWritesTest extends StateMachineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final KeyRange RANGE = new KeyRange(KEY, Bytes.EMPTY);

    /** A lease of another region, which the state machine does not check. */
    private static final Bytes LEASE = Bytes.utf8("0123456789abcdef");

    private static final Command PUT_WITH_TTL =
            new Command.CasPut(KEY, KEY, new ExpiryChange.After(10));
    private static final Command ATTACH =
            new Command.CasPut(KEY, KEY, new ExpiryChange.Attach(LEASE));
    private static final RaftCommand EXPIRE = new RaftCommand.Expire(List.of(KEY));

    @Test
    void keyExpiresOnlyAfterItsDeadlineAndItsVersionIsNotReused() {
        at(100, write(1, PUT_WITH_TTL));

        at(110, EXPIRE);
        assertThat(engine.getHeader(KEY).version()).isEqualTo(1);
        at(111, EXPIRE);
        assertThat(engine.getVersioned(KEY)).isNull();

        at(111, write(2, new Command.CompareAndSwap(KEY, 0, KEY, ExpiryChange.KEEP)));
        assertThat(engine.getHeader(KEY)).isEqualTo(new CasHeader(2, null));
    }

    @Test
    void duplicateNeitherRestartsTheTtlNorRecreatesTheExpiredKey() {
        at(100, write(1, PUT_WITH_TTL));

        at(105, write(1, PUT_WITH_TTL));
        assertThat(engine.getHeader(KEY).expiry()).isEqualTo(new KeyExpiry.Deadline(110));
        at(111, EXPIRE);

        assertThat(at(112, write(1, PUT_WITH_TTL)))
                .isEqualTo(duplicate(new CommandResult.Swapped(1)));
        assertThat(engine.getVersioned(KEY)).isNull();
    }

    @Test
    void firstVerdictOnALeaseIsFinal() {
        Command reject = new Command.RejectEndedLease(LEASE);
        at(1, write(1, ATTACH));
        at(1, write(2, reject));
        engine.replicas().flush();
        reopen();

        assertThat(at(1, write(1, reject))).isEqualTo(duplicate(new CommandResult.Swapped(1)));
        assertThat(at(1, write(2, ATTACH)))
                .isEqualTo(duplicate(new CommandResult.LeaseEnded(LEASE)));
    }

    @Test
    void expiryIsPermittedOnAFullDiskButABatchPutIsNot() {
        assertThat(
                        List.of(
                                EXPIRE,
                                new RaftCommand.Tick(),
                                new RaftCommand.ExpireAttached(List.of())))
                .noneMatch(RaftCommand::addsData);
        assertThat(
                        new Command.CasBatch(List.of(new CasStep.Put(KEY, KEY, ExpiryChange.KEEP)))
                                .addsData())
                .isTrue();
    }

    private ApplyResult at(long regionTimeMillis, RaftCommand command) {
        var entry =
                new KvStateMachine.CommittedEntry(
                        engine.appliedIndex(REGION) + 1,
                        new RaftCommand.Stamped(regionTimeMillis, command));
        return new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, RANGE),
                        null,
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()))
                .apply(List.of(entry), new RecordingAdmin())
                .getFirst();
    }

    private static RaftCommand write(long sequence, Command command) {
        return new RaftCommand.IdempotentWrite(
                new ClientRequestId(1, 1, sequence, 1, ClientRequestId.NO_OWNER), 1, command);
    }

    private static ApplyResult duplicate(CommandResult result) {
        return new ApplyResult.Completed(new DedupResult.Duplicate(result));
    }
}
