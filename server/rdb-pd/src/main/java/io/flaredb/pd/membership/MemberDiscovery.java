package io.flaredb.pd.membership;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.ProbeMemberResponse;
import io.flaredb.rpc.logging.LogRateLimiter;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets a member find the others after addresses have changed, and learn that it has been removed.
 * Neither needs a leader. Only {@link #noteAddress} is thread-safe.
 */
final class MemberDiscovery {
    private static final Logger LOG = LoggerFactory.getLogger(MemberDiscovery.class);
    private static final int MAX_HINTS = 16;

    private final PdNode node;
    private final MemberProber prober;
    private final List<String> join;
    private final LogRateLimiter warnings = new LogRateLimiter();

    /** Addresses that members have announced, and that have not been verified. */
    private final Map<Long, String> announced = new ConcurrentHashMap<>();

    /** Verified addresses that differ from the member list. */
    private final Map<Long, String> moved = new HashMap<>();

    /** Addresses from the member lists of other processes. */
    private List<String> referrals = List.of();

    MemberDiscovery(PdNode node, List<String> join) {
        this.node = node;
        this.prober = new MemberProber(node);
        this.join = join;
    }

    /** Notes the valid address that a member of this cluster has announced. Never blocks. */
    void noteAddress(long memberId, String address) {
        if (memberId != 0 && memberId != node.memberId() && announced.size() < MAX_HINTS) {
            announced.put(memberId, address);
        }
    }

    /**
     * Announces this member's address to the known members and the join list.
     *
     * @return whether one of them reports that this member has been removed
     */
    boolean announce() {
        Set<String> targets = new LinkedHashSet<>(join);
        targets.addAll(referrals);
        node.addresses().members().forEach(member -> targets.add(member.getAddress()));
        targets.remove("");
        targets.remove(node.advertisedAddress());
        List<ProbeMemberResponse> responses =
                prober.probeAll(targets).stream()
                        .filter(response -> response.getClusterId() == node.clusterId())
                        .toList();
        responses.stream()
                .filter(response -> isValid(response.getAddress()))
                .forEach(response -> noteAddress(response.getMemberId(), response.getAddress()));
        referrals =
                responses.stream()
                        .flatMap(response -> response.getMembersList().stream())
                        .map(PdMember::getAddress)
                        .filter(MemberDiscovery::isValid)
                        .distinct()
                        .limit(MAX_HINTS)
                        .toList();
        return responses.stream().anyMatch(ProbeMemberResponse::getSenderRemoved);
    }

    private static boolean isValid(String address) {
        try {
            return MemberProber.canonical(address).equals(address);
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    /** Verifies the announced addresses, and directs this member's Raft messages to them. */
    void followMovedMembers() {
        MemberList members = node.state().members();
        for (long id : List.copyOf(announced.keySet())) {
            String address = announced.remove(id);
            String known = moved.getOrDefault(id, node.addresses().recordedAddressOf(id));
            if (address == null || address.equals(known) || members.wasRemoved(id)) {
                continue;
            }
            if (prober.respondsAt(id, known)) {
                warn(
                        "PD member %s runs at both %s and %s; one process uses a copy of the other's data directory, so stop it"
                                .formatted(Long.toUnsignedString(id), known, address));
            } else if (!prober.respondsAt(id, address)) {
                warn(
                        "PD member %s advertises %s but does not respond there; correct its --advertise-addr"
                                .formatted(Long.toUnsignedString(id), address));
            } else {
                node.addresses().override(id, HostAndPort.parse(address));
                moved.put(id, address);
            }
        }
        for (long id : List.copyOf(moved.keySet())) {
            if (members.wasRemoved(id)
                    || node.addresses().recordedAddressOf(id).equals(moved.get(id))) {
                moved.remove(id);
                node.addresses().clearOverride(id);
            }
        }
    }

    /** Returns the verified addresses that the member list does not have, by member ID. */
    Map<Long, String> movedMembers() {
        return Map.copyOf(moved);
    }

    private void warn(String message) {
        if (warnings.isDue()) {
            LOG.warn(message);
        }
    }
}
