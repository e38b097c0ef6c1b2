package io.flaredb.fuzz.format;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.meta.StoreIdentity;
import io.flaredb.storage.raftlog.HardState;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Fuzzes a store's small records: state keys, the format version, the identity, the Raft log
 * engine, apply state, region descriptors, CAS records, expiry index entries and the hard state.
 * Every decoder receives every input, and either reports corruption or returns a value that encodes
 * to the same bytes.
 */
public final class StoreRecordsTarget implements FuzzTarget {
    private static final Bytes KEY = Bytes.utf8("key");

    @Override
    public List<byte[]> seeds() {
        return List.of(
                StateKey.IDENTITY.encode(),
                StateValue.ofU32(8),
                StateValue.ofU64(1),
                StateValue.ofIdentity(new StoreIdentity(ProcessRole.STORE, new UUID(1, 2), 3, 4)),
                CasRecord.encode(new CasValue(1, KEY, null)),
                CasRecord.encode(new CasValue(1, KEY, new KeyExpiry.Deadline(2))),
                CasRecord.encode(
                        new CasValue(
                                1,
                                KEY,
                                new KeyExpiry.Attached(
                                        Bytes.wrap(new byte[ExpiryLimits.LEASE_ID_BYTES])))),
                CasRecord.encodeIndexEntry(new KeyExpiry.Deadline(2)),
                new HardState(2, "1-1:0").encode(),
                Region.newBuilder()
                        .setId(1)
                        .setEndKey(ByteString.copyFromUtf8("m"))
                        .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(1))
                        .addPeers(Peer.newBuilder().setId(1).setStoreId(1))
                        .build()
                        .toByteArray());
    }

    @Override
    public void run(byte[] input) {
        roundTrip(input, StateKey::decode, StateKey::encode);
        roundTrip(input, stored -> StateValue.toU32(StateKey.FORMAT, stored), StateValue::ofU32);
        roundTrip(input, stored -> StateValue.toU64(StateKey.FORMAT, stored), StateValue::ofU64);
        roundTrip(input, StateValue::toIdentity, StateValue::ofIdentity);
        roundTrip(input, stored -> CasRecord.decode(KEY, stored), CasRecord::encode);
        roundTrip(
                input,
                stored -> CasRecord.decodeIndexEntry(KEY, stored).expiry(),
                CasRecord::encodeIndexEntry);
        roundTripValue(
                input, stored -> HardState.decode(ByteBuffer.wrap(stored)), HardState::encode);
        roundTripValue(
                input,
                stored -> RegionDescriptors.parse(new RegionId(1), stored),
                Region::toByteArray);
    }

    private static <T> void roundTrip(
            byte[] input, Function<byte[], T> decoder, Function<T, byte[]> encoder) {
        T value = decodeOrNull(input, decoder);
        if (value != null) {
            assertThat(encoder.apply(value)).isEqualTo(input);
        }
    }

    /** Checks a format in which one value has several encodings. */
    private static <T> void roundTripValue(
            byte[] input, Function<byte[], T> decoder, Function<T, byte[]> encoder) {
        T value = decodeOrNull(input, decoder);
        if (value != null) {
            assertThat(decoder.apply(encoder.apply(value))).isEqualTo(value);
        }
    }

    private static <T> @Nullable T decodeOrNull(byte[] input, Function<byte[], T> decoder) {
        try {
            return decoder.apply(input);
        } catch (DataCorruptionException e) {
            return null;
        }
    }
}
