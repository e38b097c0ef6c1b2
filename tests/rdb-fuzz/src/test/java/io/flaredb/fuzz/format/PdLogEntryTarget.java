package io.flaredb.fuzz.format;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.fuzz.harness.FuzzTarget;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.replication.MetadataEntry;
import java.util.List;

/**
 * Fuzzes the entries of the placement driver's Raft log. An entry is rejected, or it round-trips.
 */
public final class PdLogEntryTarget implements FuzzTarget {
    @Override
    public List<byte[]> seeds() {
        return List.of(
                new MetadataEntry(1, List.of()).encode(),
                new MetadataEntry(
                                2,
                                List.of(
                                        MetadataCodec.tsoHighWaterMark(3),
                                        MetadataCodec.removedStore(4),
                                        MetadataCodec.members(
                                                MemberList.EMPTY.with(1, "127.0.0.1:1"))))
                        .encode());
    }

    @Override
    public void run(byte[] input) {
        MetadataEntry entry;
        try {
            entry = MetadataEntry.decode(input);
        } catch (IllegalArgumentException e) {
            return;
        }
        assertThat(entry.encode()).isEqualTo(input);
    }
}
