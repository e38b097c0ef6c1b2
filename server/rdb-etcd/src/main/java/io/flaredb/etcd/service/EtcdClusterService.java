package io.flaredb.etcd.service;

import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.etcd.proto.Member;
import io.flaredb.etcd.proto.MemberListRequest;
import io.flaredb.etcd.proto.MemberListResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.StoreServer;
import io.flaredb.server.placement.ServiceDirectory.Offer;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Serves etcd's {@code Cluster} service. The members are the nodes that serve the key space,
 * whether or not they have a replica. A member's ID is its store ID. Thread-safe.
 */
public final class EtcdClusterService implements BindableService {
    private final StoreServer store;
    private final KeySpaceClient keySpace;
    private final CallBinder binder;
    private final String serviceName;
    private final boolean hasTls;

    public EtcdClusterService(StoreServer store, KeySpaceClient keySpace, CallBinder binder) {
        this.store = store;
        this.keySpace = keySpace;
        this.binder = binder;
        this.serviceName = keySpace.namespace().type() + '/' + keySpace.namespace().name();
        this.hasTls = store.options().environment().accessControl().isEnabled();
    }

    /** Makes this node a member. The other nodes list it after their next heartbeat. */
    public void publish(String clientUrl) {
        store.node().services().publish(serviceName, clientUrl);
    }

    private String urlOf(String address) {
        return (hasTls ? "https://" : "http://") + address;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return UnofferedMethods.addTo(
                ServerServiceDefinition.builder(ClusterGrpc.getServiceDescriptor())
                        .addMethod(ClusterGrpc.getMemberListMethod(), binder.unary(this::list)),
                Map.of(
                        ClusterGrpc.getMemberAddMethod(),
                        "start 'flaredb node' with --join and --etcd-addr",
                        ClusterGrpc.getMemberRemoveMethod(),
                        "use 'flaredb store decommission'",
                        ClusterGrpc.getMemberUpdateMethod(),
                        "restart 'flaredb node' with another --advertise-addr or --etcd-addr",
                        ClusterGrpc.getMemberPromoteMethod(),
                        "use 'flaredb region add-peer', which promotes the new replica"));
    }

    /**
     * Patroni lists the members before it authenticates. With TLS, such a caller learns only the
     * client URL of this node.
     */
    private CompletableFuture<MemberListResponse> list(
            MemberListRequest request, RequestContext context) {
        boolean isTrusted = !hasTls || context.caller().kind() != CallerIdentity.Kind.ANONYMOUS;
        Map<Long, Offer> offers = new TreeMap<>();
        if (isTrusted) {
            store.node()
                    .services()
                    .offersOf(serviceName)
                    .forEach(each -> offers.put(each.storeId(), each));
        }
        ResponseHeader header = keySpace.header(0);
        String ownUrl = store.node().services().ownUrls().get(serviceName);
        if (ownUrl != null) {
            long self = header.getMemberId();
            offers.put(self, new Offer(self, store.address().toString(), ownUrl));
        }
        var response = MemberListResponse.newBuilder().setHeader(header);
        for (Offer offer : offers.values()) {
            Member.Builder member =
                    response.addMembersBuilder()
                            .setID(offer.storeId())
                            .setName("store-" + Long.toUnsignedString(offer.storeId()))
                            .addClientURLs(offer.url());
            if (isTrusted) {
                member.addPeerURLs(urlOf(offer.storeAddress()));
            }
        }
        return CompletableFuture.completedFuture(response.build());
    }
}
