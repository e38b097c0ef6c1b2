package io.flaredb.server.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand.ExpireAttached.Attachment;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.LeaseKeyIndex;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * As many keys of some leases as one log entry deletes.
 *
 * @param finishedLeases the number of leases, from the first on, that have no further keys
 * @param resumeKey the first further key of the next lease, or null if all leases are finished
 */
public record KeyPage(List<Attachment> attachments, int finishedLeases, @Nullable Bytes resumeKey) {
    /**
     * Client writes wait while an entry is applied, which takes a few milliseconds at this size.
     */
    private static final int MAX_KEYS = 2_048;

    private static final int MAX_KEY_BYTES = 128 * 1024;

    /** The approximate heap size of an attachment, without the bytes of its key. */
    private static final int ATTACHMENT_BYTES = 96;

    /** Reads the first page of the keys in a range. Reads from disk. */
    static KeyPage read(LeaseKeyIndex index, List<Bytes> leaseIds, KeyRange range) {
        List<Attachment> found = new ArrayList<>();
        int bytes = 0;
        for (int i = 0; i < leaseIds.size(); i++) {
            if (found.size() == MAX_KEYS || bytes >= MAX_KEY_BYTES) {
                return new KeyPage(found, i, range.startInclusive());
            }
            Bytes leaseId = leaseIds.get(i);
            ScanPage<Bytes> keys =
                    index.keys(leaseId, range, MAX_KEYS - found.size(), MAX_KEY_BYTES - bytes);
            for (Bytes key : keys.entries()) {
                found.add(new Attachment(key, leaseId));
                bytes += key.size();
            }
            if (keys.resumeKey() != null) {
                return new KeyPage(found, i, keys.resumeKey());
            }
        }
        return new KeyPage(found, leaseIds.size(), null);
    }

    /** Returns the approximate heap size, with that of the encoded log entry. */
    long sizeBytes() {
        return attachments.stream()
                .mapToLong(each -> ATTACHMENT_BYTES + 2L * each.key().size())
                .sum();
    }
}
