package io.flaredb.etcd.service;

import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.etcd.proto.MemberListRequest;
import io.flaredb.etcd.proto.MemberListResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.server.StoreServer;
import io.flaredb.server.placement.ServiceDirectory.Offer;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import java.util.List;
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

    public EtcdClusterService(StoreServer store, KeySpaceClient keySpace, CallBinder binder) {
        this.store = store;
        this.keySpace = keySpace;
        this.binder = binder;
    }

    /** Makes this node a member. The other nodes list it after its next heartbeat. */
    public void publish(String clientUrl) {
        store.node().services().publish(serviceName(), clientUrl);
    }

    private String serviceName() {
        return keySpace.namespace().type() + '/' + keySpace.namespace().name();
    }

    private String urlOf(String address) {
        boolean hasTls = store.options().environment().accessControl().isEnabled();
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

    /** Needs neither credentials nor a quorum, because clients use it to find a working node. */
    private CompletableFuture<MemberListResponse> list(
            MemberListRequest request, RequestContext context) {
        return keySpace.awaitRefresh(store.node().services().refresh())
                .thenApply(_ -> store.node().services().offersOf(serviceName()))
                .thenCombine(keySpace.currentHeader(), this::responseOf);
    }

    private MemberListResponse responseOf(List<Offer> known, ResponseHeader header) {
        Map<Long, Offer> offers = new TreeMap<>();
        known.forEach(each -> offers.put(each.storeId(), each));
        String ownUrl = store.node().services().ownUrls().get(serviceName());
        if (ownUrl != null) {
            long self = header.getMemberId();
            offers.put(self, new Offer(self, store.address().toString(), ownUrl));
        }
        var response =
                MemberListResponse.newBuilder().setHeader(header.toBuilder().clearRevision());
        for (Offer offer : offers.values()) {

            response.addMembersBuilder()
                    .setID(offer.storeId())
                    .setName("store-" + Long.toUnsignedString(offer.storeId()))
                    .addClientURLs(offer.url())
                    .addPeerURLs(urlOf(offer.storeAddress()));
        }
        return response.build();
    }
}
