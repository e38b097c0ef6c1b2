package io.flaredb.server.request;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseDeleteKeysRequest;
import io.flaredb.proto.kv.LeaseDeleteKeysResponse;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseReleaseResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.lease.KeyPage;
import io.flaredb.server.lease.LeaseKeyDeleter;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.engine.LeaseKeyIndex;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * The entries of the RPCs for the keys of leases in the table of {@link KvOperations}. Thread-safe.
 */
final class LeaseKeyOperations {
    private final LeaseKeyIndex index;
    private final KvAuthorizer authorizer;
    private final LeaseKeyDeleter deleter;

    LeaseKeyOperations(LeaseKeyIndex index, KvAuthorizer authorizer, LeaseKeyDeleter deleter) {
        this.index = index;
        this.authorizer = authorizer;
        this.deleter = deleter;
    }

    // The limits of one page of keys.
    private static final int PAGE_KEYS = 1_000;
    private static final int PAGE_BYTES = 1 << 20;

    void addTo(KvOperations table) {
        table.register(KvMethod.LEASE_KEYS, this::keys);
        table.register(KvMethod.LEASE_RELEASE, this::release);
        table.register(KvMethod.LEASE_DELETE_KEYS, this::deleteKeys);
    }

    /**
     * Searches only the ranges that the caller may read. Needs no owner, because a read of each
     * returned key also reveals its lease.
     */
    private KvOperation<LeaseKeysResponse> keys(LeaseKeysRequest request, CallerIdentity caller) {
        Bytes leaseId = LeaseOperations.leaseId(request.getLeaseId());
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        Privileges privileges = authorizer.privilegesOf(KvMethod.LEASE_KEYS.name(), caller);
        return new KvOperation.Read<>(
                LeaseOperations.scopeOf(range),
                request.getSerializedSize(),
                null,
                region ->
                        ResponseMapper.leaseKeys(
                                readKeys(
                                        leaseId,
                                        privileges.readableParts(range.intersect(region.range())))),
                Footprint.readingRanges(privileges.readableParts(range)));
    }

    /**
     * Reads one page of keys. It can be short or empty although it has a resume key.
     *
     * @param ranges disjoint and in key order. The resume key lies within them, so it reveals no
     *     other key.
     */
    private ScanPage<Bytes> readKeys(Bytes leaseId, List<KeyRange> ranges) {
        List<Bytes> found = new ArrayList<>();
        int entries = 0;
        long bytes = 0;
        for (KeyRange range : ranges) {
            if (entries == PAGE_KEYS || bytes >= PAGE_BYTES) {
                return new ScanPage<>(found, range.startInclusive());
            }
            ScanPage<Bytes> page =
                    index.keys(leaseId, range, PAGE_KEYS - entries, PAGE_BYTES - bytes);
            for (Bytes key : page.entries()) {
                entries++;
                bytes += key.size();
                if (index.isAttached(key, leaseId)) {
                    found.add(key);
                }
            }
            if (page.resumeKey() != null) {
                return new ScanPage<>(found, page.resumeKey());
            }
        }
        return new ScanPage<>(found, null);
    }

    /** Needs no permission, because it only hastens a deletion that is certain. */
    private KvOperation<LeaseReleaseResponse> release(
            LeaseReleaseRequest request, CallerIdentity caller) {
        Bytes leaseId = LeaseOperations.leaseId(request.getLeaseId());
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        Privileges privileges = authorizer.privilegesOf(KvMethod.LEASE_RELEASE.name(), caller);
        return new KvOperation.Release<>(
                LeaseOperations.scopeOf(range),
                tenure ->
                        deleter.deletePageIfEnded(tenure, leaseId, range, caller.userName())
                                .thenApply(result -> {
                                    Bytes next = result.deleted().resumeKey();
                                    if (next == null) {
                                        return LeaseReleaseResponse.getDefaultInstance();
                                    }
                                    Bytes visible =
                                            privileges.allows(KeyAccess.READ, next)
                                                    ? next
                                                    : range.startInclusive();
                                    return LeaseReleaseResponse.newBuilder()
                                            .setResumeKey(ByteStrings.toProto(visible))
                                            .build();
                                }));
    }

    private KvOperation<LeaseDeleteKeysResponse> deleteKeys(
            LeaseDeleteKeysRequest request, CallerIdentity caller) {
        authorizer.requireNode(KvMethod.LEASE_DELETE_KEYS.name(), caller);
        List<Bytes> leaseIds = LeaseOperations.leaseIds(request.getLeaseIdsList());
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        return new KvOperation.Release<>(
                LeaseOperations.scopeOf(range),
                tenure ->
                        deleter.deletePage(tenure, leaseIds, range)
                                .thenApply(LeaseKeyOperations::toResponse));
    }

    private static LeaseDeleteKeysResponse toResponse(LeaseKeyDeleter.Result result) {
        KeyPage page = result.deleted();
        return LeaseDeleteKeysResponse.newBuilder()
                .setFinishedLeases(page.finishedLeases())
                .setResumeKey(
                        ByteStrings.toProto(
                                Objects.requireNonNullElse(page.resumeKey(), Bytes.EMPTY)))
                .setDeletedKeys(page.attachments().size())
                .addAllBlockedLeaseIds(Lists.transform(result.blocked(), ByteStrings::toProto))
                .build();
    }
}
