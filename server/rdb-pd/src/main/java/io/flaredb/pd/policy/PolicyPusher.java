package io.flaredb.pd.policy;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.PolicyDistributionGrpc;
import io.flaredb.proto.auth.PushPolicyRequest;
import io.flaredb.proto.auth.PushPolicyResponse;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.rpc.address.OneShotCall;
import io.grpc.ChannelCredentials;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends a committed access policy to all stores and PD members, so that a change is in force when
 * its request returns. A store that misses a push receives the policy with its next heartbeat, and
 * a member receives it through Raft. Thread-safe.
 */
public final class PolicyPusher {
    private static final Logger LOG = LoggerFactory.getLogger(PolicyPusher.class);

    /** A client gives one attempt of a change more than this time. */
    private static final Duration TIMEOUT = ProtocolTimeouts.POLICY_CONFIRMATION;

    private final long clusterId;
    private final MetadataStore metadata;
    private final ChannelCredentials credentials;
    private final LongPredicate isStoreDown;

    /**
     * Creates the service.
     *
     * @param isStoreDown tests whether a store has stopped sending heartbeats
     */
    public PolicyPusher(
            long clusterId,
            MetadataStore metadata,
            ChannelCredentials credentials,
            LongPredicate isStoreDown) {
        this.clusterId = clusterId;
        this.metadata = metadata;
        this.credentials = credentials;
        this.isStoreDown = isStoreDown;
    }

    /**
     * Pushes a policy, and waits up to two seconds for the processes that are not known to be down.
     *
     * @param ownAddress the address of this process, which enforces the policy already
     * @return the addresses that have not confirmed the policy, in ascending order
     */
    public List<String> push(AccessPolicy policy, String ownAddress) {
        ClusterState state = metadata.current();
        Set<String> addresses = new TreeSet<>();
        state.members().members().forEach(member -> addresses.add(member.getAddress()));
        addresses.remove(
                ownAddress); // A store in this process is added again, to persist the policy.
        state.stores().values().forEach(store -> addresses.add(store.address()));
        addresses.remove("");

        PushPolicyRequest request =
                PushPolicyRequest.newBuilder().setClusterId(clusterId).setPolicy(policy).build();
        Map<String, OneShotCall<PushPolicyResponse>> calls = new TreeMap<>();
        for (String address : addresses) {
            calls.put(
                    address,
                    OneShotCall.start(
                            HostAndPort.parse(address),
                            credentials,
                            PolicyDistributionGrpc.getPushPolicyMethod(),
                            request,
                            TIMEOUT));
        }
        List<String> unconfirmed = new ArrayList<>();
        calls.forEach((address, call) -> {
            StoreRecord store = state.storeAt(address);
            boolean isDown = store != null && isStoreDown.test(store.id());
            if ((isDown || call.await() == null) && !address.equals(ownAddress)) {
                unconfirmed.add(address);
            }
        });
        if (!unconfirmed.isEmpty()) {
            LOG.warn(
                    "revision {} of the users and roles was not confirmed by {}; a server receives it when it reaches the placement driver again",
                    policy.getRevision(),
                    String.join(", ", unconfirmed));
        }
        return unconfirmed;
    }
}
