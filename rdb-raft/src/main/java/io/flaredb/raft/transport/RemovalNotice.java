package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;

/** The entry that ends a replica's membership, on its way to that replica. */
final class RemovalNotice {
    private RemovalNotice() {}

    /**
     * Whether the entry may still be lost to all others. A leader sends it before it is on its own
     * disk; were it to die then, the removed replica alone would have it, could not be elected, and
     * would refuse its vote, which is needed still, to everybody whose log is shorter.
     */
    static boolean isPremature(AppendEntriesRequest entries) {
        long index = entries.getPrevLogIndex();
        for (EntryMeta entry : entries.getEntriesList()) {
            index++;
            if (index > entries.getCommittedIndex()
                    && entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION
                    && entry.getOldPeersCount() == 0 // else those still have a say
                    && !entry.getPeersList().contains(entries.getPeerId())) {
                return true;
            }
        }
        return false;
    }
}
