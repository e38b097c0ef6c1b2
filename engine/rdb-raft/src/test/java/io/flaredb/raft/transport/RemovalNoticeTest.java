package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;
import org.junit.jupiter.api.Test;

class RemovalNoticeTest {
    private static final String REMAINING_PEER = "1-1:0";
    private static final String REMOVED_PEER = "2-2:0";
    private static final EntryMeta DATA = entry(EntryType.ENTRY_TYPE_DATA).build();
    private static final EntryMeta JOINT =
            entry(EntryType.ENTRY_TYPE_CONFIGURATION)
                    .addPeers(REMAINING_PEER)
                    .addOldPeers(REMAINING_PEER)
                    .addOldPeers(REMOVED_PEER)
                    .build();
    private static final EntryMeta FINAL =
            entry(EntryType.ENTRY_TYPE_CONFIGURATION).addPeers(REMAINING_PEER).build();

    private static EntryMeta.Builder entry(EntryType type) {
        return EntryMeta.newBuilder().setTerm(1).setType(type);
    }

    private static boolean isPremature(String receiver, long committed, EntryMeta... entries) {
        AppendEntriesRequest.Builder request =
                AppendEntriesRequest.newBuilder()
                        .setGroupId("c1-r1")
                        .setServerId(REMAINING_PEER)
                        .setPeerId(receiver)
                        .setTerm(1)
                        .setPrevLogTerm(1)
                        .setPrevLogIndex(7)
                        .setCommittedIndex(committed);
        for (EntryMeta entry : entries) {
            request.addEntries(entry);
        }
        return RemovalNotice.isPremature(request.build());
    }

    @Test
    void withholdsRemovalEntryUntilCommitted() {
        assertThat(isPremature(REMOVED_PEER, 9, DATA, DATA, FINAL)).isTrue();
        assertThat(isPremature(REMOVED_PEER, 10, DATA, DATA, FINAL)).isFalse();
    }

    @Test
    void allowsJointEntryAndEntriesForRemainingPeers() {
        assertThat(isPremature(REMAINING_PEER, 7, DATA, JOINT, FINAL)).isFalse();
        assertThat(isPremature(REMOVED_PEER, 7, DATA, JOINT)).isFalse();
    }
}
