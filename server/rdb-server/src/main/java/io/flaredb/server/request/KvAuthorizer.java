package io.flaredb.server.request;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.rpc.auth.Privileges;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.message.ResponseMapper;
import io.grpc.Status;
import io.grpc.StatusException;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/**
 * Checks every key and range of a key-value request against the current access policy, and records
 * denials in the audit log. Never blocks. Thread-safe.
 */
public final class KvAuthorizer {
    private final AccessControl access;

    public KvAuthorizer(AccessControl access) {
        this.access = access;
    }

    /**
     * Returns the identity of the user whom a forwarding node names.
     *
     * @throws RequestDeniedException if the sender is not a node
     */
    public CallerIdentity onBehalfOf(String method, CallerIdentity sender, RegionContext target) {
        try {
            return access.onBehalfOf(sender, target.getOnBehalfOf(), target.getOnBehalfOfTokenId());
        } catch (StatusException e) {
            throw deny(method, sender, e.getStatus());
        }
    }

    /**
     * Authorizes an operation.
     *
     * @return the operation to execute
     * @throws RequestDeniedException if the caller's credentials are no longer valid, or it lacks
     *     the permission for any key
     */
    <R> KvOperation<R> authorize(String method, CallerIdentity caller, KvOperation<R> operation) {
        if (!access.isEnabled()) {
            return operation;
        }
        if (caller.isNamespaceOwner() && !isOwnedBy(caller, operation.scope())) {
            throw forbid(method, caller, "may access only its own key space");
        }
        Privileges privileges = privilegesOf(method, caller);
        require(method, caller, privileges, operation.permission(), operation.scope());
        if (!(operation instanceof KvOperation.Resolve<R> resolve)) {
            return operation;
        }
        return new KvOperation.Resolve<>(
                resolve.scope(),
                resolve.id(),
                result -> {
                    if (revealsStoredData(result)) {
                        require(method, caller, privileges, KeyAccess.READ, resolve.scope());
                    }
                    return resolve.response().apply(result);
                });
    }

    /** Throws {@link RequestDeniedException} unless the caller may read and write the key. */
    public void requireReadWrite(String method, CallerIdentity caller, Bytes key) {
        require(method, caller, KeyAccess.READ_WRITE, KeyScope.of(key));
    }

    /** Checks that a caller may read all keys of a range. */
    public void requireRead(String method, CallerIdentity caller, KeyRange range) {
        require(method, caller, KeyAccess.READ, new KeyScope.WholeRange(range));
    }

    private void require(String method, CallerIdentity caller, KeyAccess needed, KeyScope scope) {
        if (access.isEnabled()) {
            require(method, caller, privilegesOf(method, caller), needed, scope);
        }
    }

    /** Returns true also for a node, whose part of a transaction may be that of any user. */
    boolean mayHideBoundariesFrom(CallerIdentity caller) {
        return access.isEnabled()
                && (caller.kind() == CallerIdentity.Kind.NODE
                        || !access.privilegesOrNone(caller).allows(KeyAccess.READ, KeyRange.ALL));
    }

    /** Checks the write permission without recording a denial. */
    boolean mayWrite(CallerIdentity caller, KeyScope scope) {
        try {
            return !access.isEnabled()
                    || findDenied(access.privilegesOf(caller), KeyAccess.WRITE, scope) == null;
        } catch (StatusException _) {
            return false;
        }
    }

    /**
     * Returns the caller's privileges under the current policy.
     *
     * @throws RequestDeniedException if the caller's credentials are no longer valid
     */
    Privileges privilegesOf(String method, CallerIdentity caller) {
        try {
            return access.privilegesOf(caller);
        } catch (StatusException e) {
            throw deny(method, caller, e.getStatus());
        }
    }

    /** Throws {@link RequestDeniedException} unless the caller is a node that acts for itself. */
    void requireNode(String method, CallerIdentity caller) {
        if (access.isEnabled() && caller.kind() != CallerIdentity.Kind.NODE) {
            throw forbid(method, caller, "is not a node; only nodes may call " + method);
        }
    }

    /** Records that a caller has accessed the lease of another user, and returns the denial. */
    RequestDeniedException denyLease(String method, CallerIdentity caller, Bytes leaseId) {
        return forbid(
                method,
                caller,
                "does not own the lease %s; only its owner or a cluster administrator may renew, revoke or read it"
                        .formatted(HexFormat.of().formatHex(leaseId.unsafeArray())));
    }

    /**
     * Checks that the caller is a cluster administrator.
     *
     * @throws RequestDeniedException if it is not
     */
    void requireClusterAdmin(String method, CallerIdentity caller) {
        if (!privilegesOf(method, caller).isClusterAdmin()) {
            throw forbid(
                    method,
                    caller,
                    "is not a cluster administrator; %s needs the admin permission on all keys"
                            .formatted(method));
        }
    }

    /**
     * Records a cluster administrator's completed request. Does nothing unless the caller is a
     * user.
     */
    void audit(KvMethod<?, ?> method, CallerIdentity caller, String arguments) {
        audit(method.name(), caller, arguments, Status.OK);
    }

    /** The same for an operation of an extension, which may have failed. */
    void audit(String operation, CallerIdentity caller, String arguments, Status result) {
        if (!caller.userName().isEmpty()) {
            access.audit().finished(caller, operation, arguments, result);
        }
    }

    private static boolean isOwnedBy(CallerIdentity caller, KeyScope scope) {
        Namespace namespace = Namespace.containing(scope.firstKey());
        return scope instanceof KeyScope.Anchored && namespace != null && caller.owns(namespace);
    }

    private static boolean revealsStoredData(DedupResult result) {
        return !(result instanceof DedupResult.Fenced)
                && switch (ResponseMapper.resultOf(result)) {
                    case CommandResult.Written _ -> false;
                    case CommandResult.Swapped _ -> false;
                    case CommandResult.LeaseEnded _ -> false;
                    case CommandResult.LeaseResult _ -> false;
                    case CommandResult.TransactionResult _ -> false;
                    case CommandResult.Conflict conflict -> conflict.currentVersion() != 0;
                    case CommandResult.BatchResult batch -> true;
                    case CommandResult.IncrementResult increment -> true;
                    case CommandResult.Opaque _ -> true;
                };
    }

    private void require(
            String method,
            CallerIdentity caller,
            Privileges privileges,
            KeyAccess needed,
            KeyScope scope) {
        if (scope instanceof KeyScope.Anchored anchored) {
            anchored.accesses()
                    .forEach(each ->
                            require(method, caller, privileges, each.permission(), each.keys()));
        }
        String denied = findDenied(privileges, needed, scope);
        if (denied == null) {
            return;
        }
        String permission =
                switch (needed) {
                    case READ -> "the read permission";
                    case WRITE -> "the write permission";
                    case READ_WRITE -> "the read and write permissions";
                };
        throw forbid(
                method,
                caller,
                "needs %s for %s; ask an administrator for a role with that access"
                        .formatted(permission, denied));
    }

    /** Describes the first key or range that is denied, or returns null if there is none. */
    private static @Nullable String findDenied(
            Privileges privileges, KeyAccess needed, KeyScope scope) {
        return switch (scope) {
            case KeyScope.Keys keys -> {
                for (Bytes key : keys.keys()) {
                    if (!privileges.allows(needed, key)) {
                        yield "the key " + key;
                    }
                }
                yield null;
            }
            case KeyScope.Routing _ -> null;
            case KeyScope.Anchored _ -> null;
            case KeyScope.WholeRange whole -> findDenied(privileges, needed, whole.range());
            case KeyScope.ScanRange scan -> findDenied(privileges, needed, scan.range());
        };
    }

    private static @Nullable String findDenied(
            Privileges privileges, KeyAccess needed, KeyRange range) {
        if (privileges.allows(needed, range)) {
            return null;
        }
        // A client divides a range by its routes.
        return "the whole range, including all keys from %s to %s"
                .formatted(
                        range.startInclusive().isEmpty() ? "the start" : range.startInclusive(),
                        range.endExclusive().isEmpty() ? "the end" : range.endExclusive());
    }

    /** Records and throws a denial of the {@link NamespaceGuard}, unless that is null. */
    void rejectIfDenied(String method, CallerIdentity caller, @Nullable String denial) {
        if (denial != null) {
            throw deny(method, caller, Status.PERMISSION_DENIED.withDescription(denial));
        }
    }

    /** Records a denial, and returns it. */
    RequestDeniedException deny(String method, CallerIdentity caller, Status status) {
        access.audit().denied(caller, method, status);
        return new RequestDeniedException(status);
    }

    /** Audits a denied permission. The reason continues a sentence whose subject is the caller. */
    @CanIgnoreReturnValue
    RequestDeniedException forbid(String method, CallerIdentity caller, String reason) {
        return deny(
                method, caller, Status.PERMISSION_DENIED.withDescription(caller + " " + reason));
    }

    /** Returns a caller's privileges, which are none if it is not authenticated. */
    public Privileges privilegesOrNone(CallerIdentity caller) {
        return access.privilegesOrNone(caller);
    }

    /** Returns whether the policy names a CA for the clients of the etcd API. */
    boolean trustsEtcdCa() {
        return access.policy().getEtcdCaKeysCount() > 0;
    }
}
