package io.flaredb.kv.apply;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.lease.LeaseRanges;
import io.flaredb.kv.lease.StoredLease;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Tests how a lease records where its keys are, and what its end leaves to the leader. */
class TrackedLeaseTest extends StateMachineFixture {
    private static final Bytes KEY = utf8("key");

    private Bytes grant(boolean tracksKeys) {
        return ((CommandResult.LeaseGranted)
                        apply(new Command.GrantLease(42, 1_000, 1, 1, "", tracksKeys)))
                .leaseId();
    }

    private CommandResult attach(Bytes key, Bytes lease) {
        return apply(new Command.CasPut(key, key, new ExpiryChange.Attach(lease)));
    }

    private void revoke(Bytes lease) {
        assertThat(apply(new Command.RevokeLease(lease, null, true)))
                .isEqualTo(new CommandResult.Written());
    }

    private StoredLease stored(Bytes lease) {
        return StoredLease.decode(Objects.requireNonNull(engine.getLease(lease)));
    }

    private static Command add(Bytes lease, KeyRange range) {
        return new Command.AddLeaseRanges(
                List.of(new Command.AddLeaseRanges.Addition(lease, List.of(range))));
    }

    @Test
    void endDeletesAFewKeysOfItsRegionAtOnce() {
        Bytes lease = grant(true);
        Bytes moved = utf8("moved");
        attach(KEY, lease);
        attach(moved, lease);
        apply(new Command.CasPut(moved, moved, new ExpiryChange.Clear()));

        revoke(lease);

        assertThat(engine.getVersioned(KEY)).isNull();
        assertThat(engine.getVersioned(moved)).isNotNull();
        assertThat(engine.getLease(lease)).isNull();
        assertThat(StoredLease.isTracked(lease, 0)).isTrue();
    }

    @Test
    void endedLeaseWithManyKeysStaysStoredButIsNotLive() {
        Bytes lease = grant(true);
        IntStream.range(0, 9).forEach(i -> attach(utf8("many/" + i), lease));
        apply(new Command.DeleteEndedLeases(List.of(lease)));

        revoke(lease);
        engine.replicas().flush();
        reopen();

        var ended = new CommandResult.LeaseEnded(lease);
        assertThat(stored(lease).keys().list())
                .containsExactly(KeyRange.startingWith(utf8("many/")));
        assertThat(attach(KEY, lease)).isEqualTo(ended);
        assertThat(apply(add(lease, KeyRange.ALL))).isEqualTo(ended);
        assertThat(apply(new Command.RevokeLease(lease, null, true))).isEqualTo(ended);
        assertThat(apply(new Command.RenewLeases(List.of(lease), null)))
                .isEqualTo(new CommandResult.LeasesRenewed(List.of(0L)));
        assertThat(grant(true)).as("a grant with a limit of one lease").isNotEqualTo(lease);
        apply(new Command.DeleteEndedLeases(List.of(lease)));
        assertThat(engine.getLease(lease)).isNull();
    }

    @Test
    void keyThatATransactionIsAttachingIsLeftToTheLeader() {
        Bytes lease = grant(true);
        var put =
                new Command.CasBatch(
                        List.of(new CasStep.Put(KEY, KEY, new ExpiryChange.Attach(lease))));
        apply(new Command.Prepare(new UUID(1, 1), KEY, put, List.of(), false));

        revoke(lease);

        assertThat(stored(lease).keys().list()).containsExactly(new KeyRange(KEY, KEY.next()));
    }

    @Test
    void leaseOfAnEarlierFormatMayHaveKeysAnywhere() {
        Bytes lease = grant(false);
        Bytes before = engine.getLease(lease);
        attach(KEY, lease);
        assertThat(engine.getLease(lease)).isEqualTo(before);

        revoke(lease);

        assertThat(stored(lease).keys()).isEqualTo(LeaseRanges.ALL);
        assertThat(StoredLease.isTracked(lease, 0)).isFalse();
    }

    @Test
    void leaseFromBeforeARecoveryMayHaveKeysAnywhere() {
        Bytes lease = grant(true);
        try (ApplyBatch batch = machine(engine).newBatch()) {
            batch.beginEntry(2).execute(new RaftCommand.RaiseVersionBase(1_000));
            batch.commit();
        }
        assertThat(apply(new Command.RenewLeases(List.of(lease), null)))
                .isEqualTo(new CommandResult.LeasesRenewed(List.of(0L)));

        revoke(lease);

        assertThat(stored(lease).keys()).isEqualTo(LeaseRanges.ALL);
    }

    @Test
    void rangesStaySmallAndContainEveryKey() {
        long seed = System.nanoTime();
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        Bytes lease = grant(true);
        List<Bytes> keys = new ArrayList<>();
        for (int i = 0; i < 300; i++) {
            byte[] key = new byte[1 + random.nextInt(random.nextInt(10) == 0 ? 4_000 : 20)];
            for (int j = 0; j < key.length; j++) {
                key[j] = (byte) (random.nextInt(4) - 2);
            }
            keys.add(Bytes.wrap(key));
            KeyRange region =
                    KeyRange.startingWith(keys.getLast().slice(0, Math.min(key.length, 5)));
            for (KeyRange range :
                    LeaseRanges.missing(
                            stored(lease).keys().list(), List.of(keys.getLast()), region)) {
                apply(add(lease, range));
            }

            LeaseRanges ranges = stored(lease).keys();
            List<KeyRange> listed = ranges.list();
            assertThat(ranges.encoded().size()).isLessThanOrEqualTo(1_024);
            assertThat(keys)
                    .allMatch(each -> listed.stream().anyMatch(range -> range.contains(each)));
        }
    }
}
