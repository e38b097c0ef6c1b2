package io.flaredb.raft.transport;

import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.RaftOutter.EntryMeta;
import io.flaredb.shaded.jraft.rpc.RpcRequests.AppendEntriesRequest;

/** Detects requests that would send a peer the uncommitted configuration entry that removes it. */
final class RemovalNotice {
    private RemovalNotice() {}

    /**
     * Returns whether the request contains an uncommitted entry that removes its recipient.
     *
     * <p>A leader sends entries before they are durable locally. If it crashed at that point, only
     * the removed peer might have the entry. That peer could not be elected, and it would deny its
     * vote, which is still required, to every candidate with a shorter log.
     */
    static boolean isPremature(AppendEntriesRequest entries) {
        long index = entries.getPrevLogIndex();
        for (EntryMeta entry : entries.getEntriesList()) {
            index++;
            if (index > entries.getCommittedIndex()
                    && entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION
                    // in a joint configuration, old peers still vote
                    && entry.getOldPeersCount() == 0
                    && !entry.getPeersList().contains(entries.getPeerId())) {
                return true;
            }
        }
        return false;
    }
}
