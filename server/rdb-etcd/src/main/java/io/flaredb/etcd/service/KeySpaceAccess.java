package io.flaredb.etcd.service;

import io.flaredb.etcd.auth.KeySpaceUser;
import io.flaredb.etcd.auth.Policy;
import io.flaredb.etcd.auth.ReplicaChecks;
import io.flaredb.etcd.auth.Tokens;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.proto.AuthPolicy;
import io.flaredb.etcd.proto.Authorization;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.etcd.proto.User;
import io.flaredb.etcd.request.RequestTraits;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.auth.KeyAccess;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.request.RequestContext;
import io.grpc.Status;
import io.grpc.StatusException;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Authorizes the requests of one port with a cached policy of its key space.
 *
 * <p>The cache may be outdated. A denial is therefore checked again after a refresh, and a replica
 * rejects a permitted request if a later policy has withdrawn any access. Thread-safe.
 */
public final class KeySpaceAccess {
    /** Each further attempt follows another withdrawal of access. */
    private static final int MAX_ATTEMPTS = 256;

    /** A load may have started before the version that a call needs, or reach a lagging replica. */
    private static final int MAX_LOADS = 3;

    private static final RequestContext LOAD = KeySpaceClient.asNode(Duration.ofSeconds(5));
    private static final KeySpaceRequest READ_POLICY =
            KeySpaceRequest.newBuilder().setReadPolicy(true).build();

    final AccessControl cluster;

    /**
     * Whether every caller that reaches the port has full access while authentication is disabled.
     * Otherwise the port admits the cluster's users.
     */
    final boolean isOpen;

    final Tokens tokens = new Tokens();
    private final AtomicReference<@Nullable CompletableFuture<?>> load = new AtomicReference<>();
    private volatile Policy policy = Policy.EMPTY; // written under the lock of this object

    KeySpaceAccess(AccessControl cluster, boolean hasOwnCa) {
        this.cluster = cluster;
        isOpen = hasOwnCa || !cluster.isEnabled();
    }

    /** Returns a policy that is at least as new as every state that this port has read. */
    Policy policy() {
        return policy;
    }

    /**
     * Checks a caller against the cached policy. Audits a denial, and throws {@link EtcdException}.
     */
    public void require(
            String operation, CallerIdentity caller, Predicate<KeySpaceUser> isPermitted) {
        require(operation, caller, Tokens.Use.REQUEST, isPermitted);
    }

    /** Like {@link #require(String, CallerIdentity, Predicate)}, for any use of a token. */
    public void require(
            String operation,
            CallerIdentity caller,
            Tokens.Use use,
            Predicate<KeySpaceUser> isPermitted) {
        try {
            EtcdError.PERMISSION_DENIED.throwIf(!isPermitted.test(userOf(caller, policy, use)));
        } catch (EtcdException e) {
            throw audited(e, caller, operation);
        }
    }

    private KeySpaceUser userOf(CallerIdentity caller, Policy current, Tokens.Use use) {
        if (caller.kind() != CallerIdentity.Kind.ANONYMOUS && !caller.isNamespaceOwner()) {
            return clusterUserOf(caller, current);
        }
        String credential = caller.tokenId();
        if (!current.isEnabled() && (isOpen || credential.isEmpty())) {
            return KeySpaceUser.ADMIN;
        }
        EtcdError.USER_EMPTY.throwIf(credential.isEmpty());
        if (credential.startsWith(CallerIdentity.COMMON_NAME)) {
            // As in etcd, an unknown name may do what needs no role, such as a health check.
            String name = credential.substring(CallerIdentity.COMMON_NAME.length());
            return current.permissionsOf(
                    Objects.requireNonNullElse(
                            current.find(name), User.newBuilder().setName(name).build()));
        }
        User user = tokens.userOf(credential, current, use);
        return current.permissionsOf(EtcdError.INVALID_AUTH_TOKEN.throwIfNull(user));
    }

    private KeySpaceUser clusterUserOf(CallerIdentity caller, Policy current) {
        try {
            if (cluster.privilegesOf(caller).isClusterAdmin()) {
                return KeySpaceUser.ADMIN;
            }
        } catch (StatusException _) {
            return KeySpaceUser.CLUSTER_USER; // the request path reports the reason
        }
        EtcdError.PERMISSION_DENIED.throwIf(current.isEnabled());
        return KeySpaceUser.CLUSTER_USER;
    }

    /** Sends a request if its caller is permitted. */
    CompletableFuture<KeySpaceResponse> send(
            KeySpaceRequest request, RequestContext context, ReplicaRoute route) {
        return context.caller().kind() == CallerIdentity.Kind.NODE
                ? sendAndCatchUp(request, context, route)
                : attempt(request, context, route, 1);
    }

    private CompletableFuture<KeySpaceResponse> attempt(
            KeySpaceRequest request, RequestContext context, ReplicaRoute route, int attempt) {
        Authorization authorization;
        try {
            authorization = authorize(request, context.caller());
        } catch (EtcdException e) {
            if (attempt > 1) {
                return CompletableFuture.failedFuture(
                        audited(e, context.caller(), RequestTraits.logNameOf(request)));
            }
            var refresh =
                    retain(
                            request,
                            context,
                            () -> sendAndCatchUp(KeySpaceClient.STATE, context, route));
            return Futures.after(refresh, () -> attempt(request, context, route, attempt + 1));
        }
        return sendAndCatchUp(
                        request.toBuilder().setAuthorization(authorization).build(), context, route)
                .thenCompose(response -> {
                    if (!response.getIsAuthorizationOutdated()) {
                        return CompletableFuture.completedFuture(response);
                    }
                    EtcdError.AUTH_OLD_REVISION.throwIf(attempt == MAX_ATTEMPTS);
                    return attempt(request, context, route, attempt + 1);
                });
    }

    /** Records a denial, and returns it. */
    private EtcdException audited(EtcdException denial, CallerIdentity caller, String operation) {
        Status status = denial.getStatus();
        if (status.getCode() == Status.Code.INVALID_ARGUMENT) { // etcd's code for a missing user
            status = Status.UNAUTHENTICATED.withDescription(status.getDescription());
        }
        cluster.audit().denied(caller, operation, status);
        return denial;
    }

    private Authorization authorize(KeySpaceRequest request, CallerIdentity caller) {
        Policy current = policy();
        KeySpaceUser user =
                userOf(
                        caller,
                        current,
                        request.hasLeaseRenewal() ? Tokens.Use.RENEWAL : Tokens.Use.REQUEST);
        var authorization = Authorization.newBuilder().setPolicy(current.version());
        if (user.name().isEmpty()) {
            if (request.hasSnapshotStep()
                    && current.stored().getUsersCount() > 0
                    && !user.isAdmin()) {
                throw EtcdError.PERMISSION_DENIED.exception(); // the file has the password hashes
            }
            return authorization.build();
        }
        Permissions needed = RequestTraits.etcdPermissionsOf(request);
        if (needed.needsAdmin()
                || !needed.keys().stream()
                        .allMatch(each -> user.allows(each.access(), each.range()))) {
            throw EtcdError.PERMISSION_DENIED.exception();
        }
        if (request.hasLeaseLeases() || request.getLeaseTimeToLive().getKeys()) {
            authorization.addAllForbidden(user.forbiddenSpans(KeyAccess.READ));
        } else if (!ReplicaChecks.leasesOf(request).isEmpty()) {
            authorization.addAllForbidden(user.forbiddenSpans(KeyAccess.WRITE));
        }
        return authorization.build();
    }

    /** Completes when the cache is as new as the policy that the response names. */
    private CompletableFuture<KeySpaceResponse> sendAndCatchUp(
            KeySpaceRequest request, RequestContext context, ReplicaRoute route) {
        return route.send(request, context)
                .thenCompose(response -> {
                    PolicyVersion version = response.getPolicyVersion();
                    if (!policy().isOlderThan(version)) {
                        return CompletableFuture.completedFuture(response);
                    }
                    return retain(request, context, () -> catchUp(version, route, 1))
                            .handle((_, error) -> {
                                if (error == null) {
                                    return response;
                                }
                                // A change may have been applied, which other errors would deny.
                                throw request.hasPolicyChange()
                                        ? EtcdError.TIMED_OUT.exception()
                                        : new CompletionException(Futures.unwrap(error));
                            });
                });
    }

    /** Counts the memory of a request during a wait. */
    private static <T> CompletableFuture<T> retain(
            KeySpaceRequest request, RequestContext context, Supplier<CompletableFuture<T>> wait) {
        int sizeBytes = request.getSerializedSize() + RequestTraits.decodedBytesOf(request);
        var reserved =
                EtcdMemory.POLICY_WAITS.tryReserveRequest(
                        context.caller().userName(), sizeBytes, false);
        if (reserved == null) {
            return CompletableFuture.failedFuture(new EtcdException(RejectionReason.LOGIN_QUEUE));
        }
        return Futures.always(Futures.started(wait), reserved::close);
    }

    /** Concurrent calls share a load, and start another one if it fails or is too old for them. */
    private CompletableFuture<Boolean> catchUp(
            PolicyVersion version, ReplicaRoute route, int attempt) {
        if (version.getNumber() == 0) {
            update(version, AuthPolicy.getDefaultInstance());
        }
        if (!policy().isOlderThan(version)) {
            return CompletableFuture.completedFuture(true);
        }
        EtcdError.TIMED_OUT.throwIf(attempt > MAX_LOADS);
        CompletableFuture<Boolean> own = new CompletableFuture<>();
        CompletableFuture<?> running = load.compareAndExchange(null, own);
        if (running != null) {
            return Futures.after(running, () -> catchUp(version, route, attempt + 1));
        }
        var loaded =
                Futures.started(() -> route.send(READ_POLICY, LOAD))
                        .thenAccept(response ->
                                update(response.getPolicyVersion(), response.getPolicy()));
        Runnable release =
                () -> {
                    load.set(null);
                    own.complete(true);
                };
        return Futures.after(
                Futures.always(loaded, release), () -> catchUp(version, route, attempt + 1));
    }

    private synchronized void update(PolicyVersion version, AuthPolicy stored) {
        if (policy.isOlderThan(version)) {
            policy = new Policy(version, stored);
        }
    }
}
