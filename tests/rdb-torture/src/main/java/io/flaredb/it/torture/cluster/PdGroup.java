package io.flaredb.it.torture.cluster;

import io.flaredb.it.process.NodeCluster;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PdMember;
import io.grpc.ChannelCredentials;
import java.util.List;
import java.util.Optional;

/** Inspects the members of the placement driver (PD) by asking the nodes directly. */
public final class PdGroup {
    private final List<Machine> machines;
    private final int size;
    private final ChannelCredentials credentials;

    PdGroup(List<Machine> machines, int size, ChannelCredentials credentials) {
        this.credentials = credentials;
        this.machines = machines;
        this.size = size;
    }

    /** Returns the number of members while no fault is active. */
    int size() {
        return size;
    }

    /** Returns a running machine that considers itself the leader. */
    public Optional<Machine> leader() {
        return machines.stream()
                .filter(machine -> info(machine).filter(PdGroup::isFromLeader).isPresent())
                .findFirst();
    }

    private static boolean isFromLeader(GetClusterInfoResponse info) {
        return info.hasResponder() && info.getResponder().getId() == info.getLeaderId();
    }

    private Optional<GetClusterInfoResponse> info(Machine machine) {
        return machine.isRunning()
                ? NodeCluster.clusterInfo(machine.node(), credentials)
                : Optional.empty();
    }

    /** Returns the members according to the leader, or an empty list if there is no leader. */
    public List<PdMember> members() {
        return leader().flatMap(this::info)
                .map(GetClusterInfoResponse::getMembersList)
                .orElse(List.of());
    }

    /** Returns whether the machine's address is that of one of the members. */
    public static boolean includes(List<PdMember> members, Machine machine) {
        return members.stream().anyMatch(member -> member.getAddress().equals(machine.address()));
    }

    /** Returns whether these are the full number of members, and all run and agree on the list. */
    public boolean isComplete(List<PdMember> members) {
        return members.size() == size
                && machines.stream()
                                .filter(machine -> includes(members, machine))
                                .flatMap(machine -> info(machine).stream())
                                .filter(info ->
                                        info.getLeaderId() != 0
                                                && members.contains(info.getResponder())
                                                && members.equals(info.getMembersList()))
                                .count()
                        == size;
    }
}
