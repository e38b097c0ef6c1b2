package io.flaredb.kv.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class RaftCommandCodecTest {
    private static final Bytes KEY = Bytes.utf8("key");
    private static final Bytes LEASE = Bytes.utf8("0123456789abcdef");
    private static final Bytes LONGEST_KEY = Bytes.wrap(new byte[SizeLimits.MAX_KEY_BYTES]);

    static Stream<RaftCommand> entries() {
        return Stream.of(
                new RaftCommand.Write(new Command.RawPut(KEY, Bytes.utf8("value"))),
                new RaftCommand.Write(new Command.RawPut(LONGEST_KEY, Bytes.EMPTY)),
                new RaftCommand.Write(new Command.RawDelete(KEY)),
                new RaftCommand.Write(
                        new Command.RawPutAll(
                                List.of(
                                        new RawEntry(KEY, Bytes.EMPTY),
                                        new RawEntry(LONGEST_KEY, Bytes.utf8("value"))))),
                new RaftCommand.Write(new Command.RawPutAll(List.of())),
                new RaftCommand.Write(new Command.RawDeleteRange(KeyRange.ALL)),
                new RaftCommand.Write(
                        new Command.RawDeleteRange(new KeyRange(KEY, LONGEST_KEY.next()))),
                new RaftCommand.Write(new Command.CasDeleteRange(KeyRange.startingWith(KEY))),
                new RaftCommand.Write(
                        new Command.CasPut(KEY, Bytes.utf8("value"), ExpiryChange.KEEP)),
                new RaftCommand.Write(
                        new Command.CasIncrement(KEY, Long.MIN_VALUE, ExpiryChange.KEEP)),
                new RaftCommand.Write(
                        new Command.CompareAndSwap(
                                KEY, -1, Bytes.utf8("value"), ExpiryChange.KEEP)),
                new RaftCommand.Write(new Command.CompareAndDelete(KEY, Long.MIN_VALUE)),
                new RaftCommand.Write(
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Swap(
                                                KEY, 7, Bytes.utf8("value"), ExpiryChange.KEEP),
                                        new CasStep.Delete(LONGEST_KEY, -1),
                                        new CasStep.Check(Bytes.utf8("other"), 0)))),
                new RaftCommand.IdempotentWrite(
                        new ClientRequestId(-1, 1_700_000_000_000L, 9, 3, ClientRequestId.NO_OWNER),
                        1_700_000_000_001L,
                        new Command.CompareAndSwap(KEY, 0, Bytes.EMPTY, ExpiryChange.KEEP)),
                new RaftCommand.ResolveWrite(
                        new ClientRequestId(5, 0, 1, 0, ClientRequestId.NO_OWNER), -1),
                new RaftCommand.Batch(
                        List.of(
                                new RaftCommand.Write(new Command.RawPut(KEY, Bytes.utf8("value"))),
                                new RaftCommand.IdempotentWrite(
                                        new ClientRequestId(1, 2, 4, 3, ClientRequestId.NO_OWNER),
                                        5,
                                        new Command.RawDelete(KEY)),
                                new RaftCommand.ResolveWrite(
                                        new ClientRequestId(5, 0, 1, 0, ClientRequestId.NO_OWNER),
                                        -1))),
                new RaftCommand.IdempotentWrite(
                        new ClientRequestId(1, 2, 4, 3, -9), 5, new Command.RawDelete(KEY)),
                new RaftCommand.Batch(
                        List.of(
                                new RaftCommand.ResolveWrite(
                                        new ClientRequestId(5, 0, 1, 0, 9), -1))),
                new RaftCommand.ExpireSessions(1_700_000_000_000L),
                new RaftCommand.Write(
                        new Command.CasPut(KEY, KEY, new ExpiryChange.After(Long.MAX_VALUE))),
                new RaftCommand.Write(new Command.CasIncrement(KEY, 1, ExpiryChange.CLEAR)),
                new RaftCommand.Write(
                        new Command.CasIncrement(KEY, 1, new ExpiryChange.After(5, true))),
                new RaftCommand.Write(new Command.CasDelete(KEY)),
                new RaftCommand.Write(
                        new Command.CasBatch(
                                List.of(new CasStep.Increment(KEY, -7, ExpiryChange.CLEAR)))),
                new RaftCommand.Write(
                        new Command.Decide(
                                new UUID(1, 2), new CommandResult.IncrementFailed(KEY), List.of())),
                new RaftCommand.Write(new Command.CasExpire(KEY, new ExpiryChange.After(5))),
                new RaftCommand.Write(
                        new Command.CompareAndSwap(KEY, 1, KEY, new ExpiryChange.Attach(LEASE))),
                new RaftCommand.Write(
                        new Command.CasBatch(
                                List.of(
                                        new CasStep.Put(KEY, KEY, ExpiryChange.KEEP),
                                        new CasStep.Swap(
                                                LEASE, 1, KEY, new ExpiryChange.After(1))))),
                new RaftCommand.Write(new Command.RejectEndedLease(LEASE)),
                new RaftCommand.Write(
                        new Command.Extension(
                                Namespace.of("type", "name"),
                                Command.Extension.Kind.RENEWAL,
                                true,
                                LEASE)),
                new RaftCommand.Write(
                        new Command.Prepare(
                                new UUID(1, -2),
                                Bytes.EMPTY,
                                new Command.CasBatch(List.of(new CasStep.Remove(KEY))),
                                List.of(KeyRange.ALL),
                                true)),
                new RaftCommand.Write(
                        new Command.Decide(
                                new UUID(1, 2), new CommandResult.Committed(-3), List.of(KEY))),
                new RaftCommand.Write(new Command.Finish(new UUID(1, 2), true)),
                new RaftCommand.Write(new Command.DeleteCommitRecords(List.of(new UUID(1, 2)))),
                new RaftCommand.Tick(),
                new RaftCommand.Expire(List.of(KEY, LEASE)),
                new RaftCommand.ExpireAttached(
                        List.of(new RaftCommand.ExpireAttached.Attachment(KEY, LEASE))),
                new RaftCommand.RaiseVersionBase(-2),
                new RaftCommand.MarkWatched(),
                new RaftCommand.Cut(
                        7,
                        KeyRange.startingWith(Bytes.utf8("app/")),
                        List.of(
                                new SnapshotHandle("zoë", -1, 1_000, true),
                                new SnapshotHandle("", 2, 3, false))),
                new RaftCommand.UpdatePin(7, "zoë", -1, true),
                new RaftCommand.Write(new Command.GrantLease(-1, 1_000, 5, 9, "zoë", false)),
                new RaftCommand.Write(
                        new Command.RenewLeases(List.of(Bytes.wrap(new byte[16])), "alice")),
                new RaftCommand.Write(
                        new Command.RevokeLease(Bytes.wrap(new byte[16]), null, false)),
                new RaftCommand.Write(
                        new Command.ExpireLeases(
                                List.of(Bytes.wrap(new byte[16])), new Outage(9, 2), false)),
                new RaftCommand.RenewVersions(List.of(KEY, Bytes.utf8("other"))),
                new RaftCommand.ExpireAllSessions(1_700_000_000_000L),
                new RaftCommand.UpdateRegion(Bytes.utf8("region")),
                new RaftCommand.ComputeHash(-7));
    }

    @ParameterizedTest
    @MethodSource("entries")
    void roundTripsEveryEntry(RaftCommand entry) {
        assertThat(RaftCommandCodec.decode(RaftCommandCodec.encode(entry))).isEqualTo(entry);
    }

    @Test
    void rejectsKeyTooLongForItsLengthField() {
        Bytes tooLong = Bytes.wrap(new byte[1 << 16]);
        assertThatThrownBy(() ->
                        RaftCommandCodec.encode(
                                new RaftCommand.Write(new Command.RawPut(tooLong, Bytes.EMPTY))))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void compareAndSwapEncodingIsStable() {
        RaftCommand swap =
                new RaftCommand.Write(
                        new Command.CompareAndSwap(
                                KEY, 258, Bytes.utf8("value"), ExpiryChange.KEEP));
        assertThat(HexFormat.of().formatHex(RaftCommandCodec.encode(swap)))
                .isEqualTo("040000000000000001020003" + "6b6579" + "76616c7565");
    }

    @Test
    void idempotentWriteEncodingIsStable() {
        RaftCommand write =
                new RaftCommand.IdempotentWrite(
                        new ClientRequestId(1, 2, 4, 3, ClientRequestId.NO_OWNER),
                        5,
                        new Command.RawPut(KEY, Bytes.utf8("v")));
        assertThat(HexFormat.of().formatHex(RaftCommandCodec.encode(write)))
                .isEqualTo(
                        "09"
                                + "0000000000000001"
                                + "0000000000000002"
                                + "0000000000000004"
                                + "0000000000000003"
                                + "0000000000000000"
                                + "0000000000000005"
                                + "0100036b6579"
                                + "76");
    }

    @Test
    void expiryEncodingIsStable() {
        Command put = new Command.CasPut(KEY, Bytes.utf8("v"), new ExpiryChange.After(258));
        Command swap =
                new Command.CasBatch(
                        List.of(new CasStep.Swap(KEY, 2, Bytes.utf8("v"), ExpiryChange.KEEP)));

        assertThat(HexFormat.of().formatHex(RaftCommandCodec.encode(new RaftCommand.Write(put))))
                .isEqualTo("0f" + "020000000000000102" + "00036b657976");
        assertThat(HexFormat.of().formatHex(RaftCommandCodec.encode(new RaftCommand.Write(swap))))
                .isEqualTo("0800000001" + "010000000000000002" + "00036b6579" + "000000017600");
    }

    @Test
    void batchEncodingIsStable() {
        RaftCommand batch =
                new RaftCommand.Batch(
                        List.of(
                                new RaftCommand.Write(new Command.RawPut(KEY, Bytes.utf8("v"))),
                                new RaftCommand.Write(new Command.RawDelete(KEY))));
        assertThat(HexFormat.of().formatHex(RaftCommandCodec.encode(batch)))
                .isEqualTo(
                        "0c"
                                + "00000002"
                                + "00000007"
                                + "0100036b657976"
                                + "00000004"
                                + "026b6579");
    }

    @Test
    void rejectsAdminCommandInBatch() {
        String check = "07" + "0000000000000001";
        byte[] batch = HexFormat.of().parseHex("0c" + "00000001" + "00000009" + check);
        assertThatThrownBy(() -> RaftCommandCodec.decode(batch))
                .isInstanceOf(DataCorruptionException.class);
    }

    @ParameterizedTest
    @MethodSource("entries")
    void truncatedEntryNeverDecodesToTheOriginal(RaftCommand entry) {
        byte[] encoded = RaftCommandCodec.encode(entry);
        for (int length = 0; length < encoded.length; length++) {
            byte[] truncated = Arrays.copyOf(encoded, length);
            try {
                assertThat(RaftCommandCodec.decode(truncated)).isNotEqualTo(entry);
            } catch (DataCorruptionException e) {
                assertThat(e).hasMessageContaining("truncated");
            }
        }
    }

    @Test
    void rejectsDeeplyNestedBatchesWithoutOverflowingTheStack() {
        ByteBuffer nested = ByteBuffer.allocate(9 * 100_000);
        while (nested.hasRemaining()) {
            nested.put((byte) 12).putInt(1).putInt(nested.remaining() - Integer.BYTES);
        }
        assertThatThrownBy(() -> RaftCommandCodec.decode(nested.array()))
                .isInstanceOf(DataCorruptionException.class);
    }

    @Test
    void rejectsUnknownTag() {
        assertThatThrownBy(() -> RaftCommandCodec.decode(new byte[] {127}))
                .isInstanceOf(DataCorruptionException.class)
                .hasMessageContaining("unknown tag 127");
    }
}
