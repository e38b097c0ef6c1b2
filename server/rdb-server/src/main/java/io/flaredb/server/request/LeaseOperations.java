package io.flaredb.server.request;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.lease.StoredLease;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseAddRangesRequest;
import io.flaredb.proto.kv.LeaseAddRangesResponse;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.LeaseKeyRanges;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseListResponse;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.rpc.bytes.LeaseRangeMessages;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.lease.LeaseLookup;
import io.flaredb.server.lease.LeaseMonitor;
import io.flaredb.server.message.KvRequestValidator;
import io.flaredb.server.message.ResponseMapper;
import io.flaredb.server.readsnapshot.ReadSource;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.storage.engine.StorageEngine;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The entries of the RPCs for leases in the table of {@link KvOperations}. A lease is protected by
 * its owner instead of by key permissions. Thread-safe.
 */
final class LeaseOperations {
    static final int MAX_LEASES_PER_REGION = 200_000;

    /** Applies to each region. */
    static final int MAX_LEASES_PER_USER = 20_000;

    /** The approximate heap size of each lease ID in a request. */
    private static final int ID_HEAP_BYTES = 64;

    /** The number of leases that one request of a listing examines. */
    private static final int LIST_PAGE_LEASES = 1_000;

    private final StorageEngine engine;
    private final KvAuthorizer authorizer;
    private final LeaseMonitor monitor;
    private final ClusterVersion version;

    LeaseOperations(
            StorageEngine engine,
            KvAuthorizer authorizer,
            LeaseMonitor monitor,
            ClusterVersion version) {
        this.engine = engine;
        this.authorizer = authorizer;
        this.monitor = monitor;
        this.version = version;
    }

    void addTo(KvOperations table) {
        table.register(KvMethod.LEASE_GRANT, this::grant);
        table.register(KvMethod.LEASE_KEEP_ALIVE, this::keepAlive);
        table.register(KvMethod.LEASE_REVOKE, this::revoke);
        table.register(KvMethod.LEASE_GET, this::get);
        table.register(KvMethod.LEASE_LIST, this::list);
        table.register(KvMethod.LEASE_ADD_RANGES, this::addRanges);
    }

    private KvOperation<LeaseGrantResponse> grant(
            LeaseGrantRequest request, CallerIdentity caller) {
        KvRequestValidator.rejectIfPresent(ExpiryLimits.leaseTtlProblem(request.getTtlMs()));
        Bytes prefix = idPrefix(request);
        String owner = caller.userName();
        return KvOperation.Write.blind(
                new Command.GrantLease(
                        ByteBuffer.wrap(prefix.unsafeArray()).getLong(),
                        request.getTtlMs(),
                        owner.isEmpty() ? MAX_LEASES_PER_REGION : MAX_LEASES_PER_USER,
                        MAX_LEASES_PER_REGION,
                        owner,
                        version.allows(ClusterVersion.FORMAT_19)),
                request.getRequestId(),
                ResponseMapper::leaseGrant);
    }

    private static Bytes idPrefix(LeaseGrantRequest request) {
        int size = request.getIdPrefix().size();
        if (size == 0 && request.getContext().getRegionId() == 0) {
            return Bytes.wrap(
                    new byte[ExpiryLimits.LEASE_ID_PREFIX_BYTES]); // the forwarder chooses one
        }
        if (size != ExpiryLimits.LEASE_ID_PREFIX_BYTES) {
            throw new IllegalArgumentException(
                    "lease ID prefix is %d bytes; it must be %d random bytes"
                            .formatted(size, ExpiryLimits.LEASE_ID_PREFIX_BYTES));
        }
        return Bytes.wrap(request.getIdPrefix().toByteArray());
    }

    private KvOperation<LeaseKeepAliveResponse> keepAlive(
            LeaseKeepAliveRequest request, CallerIdentity caller) {
        KvMethod<?, ?> method = KvMethod.LEASE_KEEP_ALIVE;
        List<Bytes> leaseIds = leaseIds(request.getLeaseIdsList());
        return KvOperation.Write.blind(
                new Command.RenewLeases(leaseIds, requester(method, caller)),
                RequestId.getDefaultInstance(),
                result -> ResponseMapper.leaseKeepAlive(permitted(method, caller, result)));
    }

    private KvOperation<LeaseRevokeResponse> revoke(
            LeaseRevokeRequest request, CallerIdentity caller) {
        KvMethod<?, ?> method = KvMethod.LEASE_REVOKE;
        String requester = requester(method, caller);
        Bytes leaseId = leaseId(request.getLeaseId());
        var response =
                new KvOperation.DelayedResponse<LeaseRevokeResponse>() {
                    @Override
                    public LeaseRevokeResponse create(
                            CommandResult result, RequestContext context) {
                        LeaseRevokeResponse created =
                                ResponseMapper.leaseRevoke(permitted(method, caller, result));
                        if (requester == null && !created.hasLeaseEnded()) {
                            authorizer.audit(
                                    method,
                                    caller,
                                    "lease_id=" + HexFormat.of().formatHex(leaseId.unsafeArray()));
                        }
                        return created;
                    }

                    @Override
                    public CompletableFuture<LeaseRevokeResponse> complete(
                            LeaseRevokeResponse created,
                            LeaderTenure tenure,
                            @Nullable Duration timeout) {
                        return monitor.awaitKeyDeletion(tenure, leaseId, timeout)
                                .thenApply(
                                        state -> created.toBuilder().setKeyDeletion(state).build());
                    }
                };
        return new KvOperation.Write<>(
                KeyAccess.WRITE,
                new Command.RevokeLease(
                        leaseId, requester, version.allows(ClusterVersion.FORMAT_19)),
                request.getRequestId(),
                response);
    }

    /** Needs no gate, because a lease from before format 19 lists all keys and lacks no range. */
    private KvOperation<LeaseAddRangesResponse> addRanges(
            LeaseAddRangesRequest request, CallerIdentity caller) {
        authorizer.requireNode(KvMethod.LEASE_ADD_RANGES.name(), caller);
        List<Bytes> leaseIds = leaseIds(request.getLeaseIdsList());
        if (request.getRangesCount() != leaseIds.size()) {
            throw new IllegalArgumentException(
                    "request has %d lease IDs, but ranges for %d"
                            .formatted(leaseIds.size(), request.getRangesCount()));
        }
        List<Command.AddLeaseRanges.Addition> additions = new ArrayList<>();
        for (int i = 0; i < leaseIds.size(); i++) {
            additions.add(
                    new Command.AddLeaseRanges.Addition(
                            leaseIds.get(i),
                            request.getRanges(i).getRangesList().stream()
                                    .map(range ->
                                            KvRequestValidator.range(
                                                    range.getStartKey(), range.getEndKey()))
                                    .toList()));
        }
        return KvOperation.Write.blind(
                new Command.AddLeaseRanges(additions),
                RequestId.getDefaultInstance(),
                result ->
                        result instanceof CommandResult.LeaseEnded(Bytes ended)
                                ? LeaseAddRangesResponse.newBuilder()
                                        .setEndedLeaseId(ByteStrings.toProto(ended))
                                        .build()
                                : LeaseAddRangesResponse.getDefaultInstance());
    }

    private KvOperation<LeaseGetResponse> get(LeaseGetRequest request, CallerIdentity caller) {
        List<Bytes> leaseIds = leaseIds(request.getLeaseIdsList());
        String requester = requester(KvMethod.LEASE_GET, caller);
        Privileges privileges = authorizer.privilegesOf(KvMethod.LEASE_GET.name(), caller);
        boolean withKeyRanges = request.getWithKeyRanges();
        // Each granted prefix can become a range of each lease.
        int maxLeases =
                privileges.allows(KeyAccess.READ, KeyRange.ALL)
                        ? LeaseLookup.MAX_LEASES_WITH_RANGES
                        : 1;
        if (withKeyRanges && leaseIds.size() > maxLeases) {
            throw new IllegalArgumentException(
                    "request has %d lease IDs; with key ranges, the maximum is %d"
                            .formatted(leaseIds.size(), maxLeases));
        }
        Function<ReadSource.View, LeaseGetResponse> query =
                view -> {
                    var response = LeaseGetResponse.newBuilder();
                    for (Bytes leaseId : leaseIds) {
                        StoredLease lease = StoredLease.decodeLive(view.data().getLease(leaseId));
                        if (lease == null) {
                            response.addLeases(LeaseStatus.getDefaultInstance());
                            continue;
                        }
                        if (!lease.terms().isAccessibleTo(requester)) {
                            throw authorizer.denyLease(KvMethod.LEASE_GET.name(), caller, leaseId);
                        }
                        LeaseStatus status =
                                ResponseMapper.leaseStatus(
                                        lease.terms(), view.timeMillis().getAsLong());
                        response.addLeases(
                                withKeyRanges
                                        ? status.toBuilder()
                                                .setKeyRanges(readableRanges(lease, privileges))
                                                .build()
                                        : status);
                    }
                    return response.build();
                };
        return new KvOperation.Read<>(
                scopeOf(leaseIds),
                ID_HEAP_BYTES * leaseIds.size(),
                null,
                new ReadSource(engine).bind(request.getContext(), query));
    }

    private static LeaseKeyRanges readableRanges(StoredLease lease, Privileges privileges) {
        return LeaseRangeMessages.toProto(
                lease.keys().list().stream()
                        .flatMap(range -> privileges.readableParts(range).stream())
                        .toList());
    }

    /** Only for administrators, because a resume key is the ID of any user's lease. */
    private KvOperation<LeaseListResponse> list(LeaseListRequest request, CallerIdentity caller) {
        authorizer.requireClusterAdmin(KvMethod.LEASE_LIST.name(), caller);
        KeyRange range = KvRequestValidator.range(request.getStartKey(), request.getEndKey());
        String owner = request.hasOwner() ? request.getOwner() : null;
        return new KvOperation.Read<>(
                scopeOf(range),
                request.getSerializedSize(),
                null,
                region -> {
                    var page =
                            engine.scanLeases(
                                    range.intersect(region.range()),
                                    LIST_PAGE_LEASES,
                                    Integer.MAX_VALUE);
                    authorizer.audit(
                            KvMethod.LEASE_LIST,
                            caller,
                            owner == null ? "" : "owner=\"" + owner + '"');
                    return ResponseMapper.leaseList(page, owner, region.clock());
                });
    }

    /** Returns the name of the caller, or null if the caller may access every lease. */
    private @Nullable String requester(KvMethod<?, ?> method, CallerIdentity caller) {
        return authorizer.privilegesOf(method.name(), caller).isClusterAdmin()
                ? null
                : caller.name();
    }

    private CommandResult permitted(
            KvMethod<?, ?> method, CallerIdentity caller, CommandResult result) {
        if (result instanceof CommandResult.LeaseDenied(Bytes leaseId)) {
            throw authorizer.denyLease(method.name(), caller, leaseId);
        }
        return result;
    }

    static List<Bytes> leaseIds(List<ByteString> leaseIds) {
        if (leaseIds.isEmpty() || leaseIds.size() > SizeLimits.MAX_BATCH_ENTRIES) {
            throw new IllegalArgumentException(
                    "request has %d lease IDs; it must have between 1 and %d"
                            .formatted(leaseIds.size(), SizeLimits.MAX_BATCH_ENTRIES));
        }
        return leaseIds.stream().map(LeaseOperations::leaseId).toList();
    }

    static Bytes leaseId(ByteString leaseId) {
        KvRequestValidator.rejectIfPresent(ExpiryLimits.leaseIdProblem(leaseId.size()));
        return Bytes.wrap(leaseId.toByteArray());
    }

    private static KeyScope scopeOf(List<Bytes> leaseIds) {
        return new KeyScope.Routing(new KeyScope.Keys(leaseIds));
    }

    static KeyScope scopeOf(KeyRange range) {
        return new KeyScope.Routing(new KeyScope.ScanRange(range, false));
    }
}
