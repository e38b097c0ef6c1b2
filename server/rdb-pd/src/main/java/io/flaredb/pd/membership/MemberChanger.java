package io.flaredb.pd.membership;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.replication.LeaderTerm;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.pd.CreateMemberRequest;
import io.flaredb.proto.pd.CreateMemberResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.PdMemberState;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.PdMembershipGrpc;
import io.flaredb.proto.pd.ProbeMemberResponse;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.rpc.address.OneShotCall;
import io.flaredb.rpc.version.ClusterVersion;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Inspects and changes the members during one leader term. Every method blocks. The caller must
 * serialize the changes; {@link #survey} may run at any time.
 */
final class MemberChanger {
    /** Five members, and room to replace two of them. */
    static final int MAX_MEMBERS = 7;

    private static final Logger LOG = LoggerFactory.getLogger(MemberChanger.class);
    private static final Duration CREATE_TIMEOUT = Duration.ofSeconds(15);

    /** Raft abandons a catch-up after one election timeout without a response. */
    private static final int CATCH_UP_ATTEMPTS = 10;

    private final PdNode node;
    private final LeaderTerm term;
    private final RaftGroup<?> group;
    private final MemberProber prober;

    MemberChanger(PdNode node, LeaderTerm term) {
        this.node = node;
        this.term = term;
        this.group = term.group();
        this.prober = new MemberProber(node);
    }

    private MemberList members() {
        return term.metadata().current().members();
    }

    /** Returns the state of each member in ID order. Probes only the members that Raft misses. */
    List<PdMemberStatus> survey() {
        List<PdMember> members = members().members();
        Set<Long> alive =
                new HashSet<>(members.size() == 1 ? Set.of(node.memberId()) : aliveVoters());
        Map<Long, OneShotCall<ProbeMemberResponse>> probes = new HashMap<>();
        for (PdMember member : members) {
            if (!alive.contains(member.getId()) && !member.getAddress().isEmpty()) {
                probes.put(member.getId(), prober.start(member.getAddress()));
            }
        }
        if (!probes.isEmpty()) { // A second sample keeps a short pause from counting as a failure.
            probes.values().forEach(OneShotCall::await);
            alive.addAll(aliveVoters());
        }
        Set<Long> voters = voters();
        List<PdMemberStatus> statuses = new ArrayList<>();
        for (PdMember member : members) {
            long id = member.getId();
            PdMemberStatus.Builder status =
                    PdMemberStatus.newBuilder().setMember(member).setLeader(id == node.memberId());
            if (!voters.contains(id)) {
                status.setState(PdMemberState.PD_MEMBER_STATE_JOINING);
            } else if (alive.contains(id)) {
                status.setState(PdMemberState.PD_MEMBER_STATE_UP);
            } else {
                diagnose(status, probes.get(id));
            }
            statuses.add(status.build());
        }
        return statuses;
    }

    /** Like {@link #survey}, but also probes every member for its release. */
    List<PdMemberStatus> surveyWithVersions() {
        Supplier<Map<Long, NodeVersion>> probes = probeVersions();
        List<PdMemberStatus> statuses = survey();
        Map<Long, NodeVersion> versions = probes.get();
        return statuses.stream()
                .map(status -> {
                    NodeVersion version = versions.get(status.getMember().getId());
                    return version == null
                            ? status
                            : status.toBuilder().setVersion(version).build();
                })
                .toList();
    }

    /** Raises the cluster version if all stores and members support a higher one. */
    void raiseClusterVersion() {
        term.driver().versionUpgrade().attempt(() -> probeVersions().get());
    }

    /**
     * Starts the probes. The supplier waits for them, and omits the members that do not respond.
     */
    private Supplier<Map<Long, NodeVersion>> probeVersions() {
        Map<Long, OneShotCall<ProbeMemberResponse>> probes = new HashMap<>();
        for (PdMember member : members().members()) {
            if (member.getId() != node.memberId() && !member.getAddress().isEmpty()) {
                probes.put(member.getId(), prober.start(member.getAddress()));
            }
        }
        return () -> {
            Map<Long, NodeVersion> versions =
                    new HashMap<>(Map.of(node.memberId(), node.options().version()));
            probes.forEach((id, probe) -> {
                ProbeMemberResponse response = probe.await();
                if (response != null && prober.isMember(response, id)) {
                    versions.put(id, response.getVersion());
                }
            });
            return versions;
        };
    }

    private void diagnose(
            PdMemberStatus.Builder status, @Nullable OneShotCall<ProbeMemberResponse> probe) {
        status.setState(PdMemberState.PD_MEMBER_STATE_UNREACHABLE);
        ProbeMemberResponse response = probe == null ? null : probe.await();
        if (response == null) {
            status.setProblem(
                    probe == null ? "it has no address" : MemberProber.describeFailure(probe));
        } else if (isOfOtherCluster(response)) {
            status.setProblem(
                    "the server at its address belongs to cluster "
                            + Long.toUnsignedString(response.getClusterId()));
        } else if (response.getMemberId() == 0) {
            status.setState(PdMemberState.PD_MEMBER_STATE_WIPED)
                    .setProblem("the server at its address has no PD data");
        } else if (response.getMemberId() != status.getMember().getId()) {
            status.setProblem("the server at its address runs " + name(response.getMemberId()));
        } else {
            status.setProblem("it is running but does not respond to Raft messages");
        }
    }

    private boolean isOfOtherCluster(ProbeMemberResponse response) {
        return response.getClusterId() != 0 && response.getClusterId() != node.clusterId();
    }

    /**
     * Makes the process at an address a voter, or finishes an interrupted attempt. Idempotent.
     *
     * @param address a canonical "host:port"
     * @throws PlacementDriverException.MembershipRejected if the voters have not changed
     */
    PdMember add(String address) {
        ProbeMemberResponse process = probeNewMember(address);
        long id = process.getMemberId();
        if (id == 0) {
            id = create(address, process.getVersion());
        }
        if (!voters().contains(id)) {
            promote(id, address);
            LOG.info("added {} at {}", name(id), address);
        }
        return PdMember.newBuilder().setId(id).setAddress(address).build();
    }

    /**
     * Returns the response of a process that runs no member, or the listed member for its address.
     */
    private ProbeMemberResponse probeNewMember(String address) {
        OneShotCall<ProbeMemberResponse> probe = prober.start(address);
        ProbeMemberResponse response = probe.await();
        if (response == null) {
            throw cannotAdd(
                    address,
                    MemberProber.describeFailure(probe)
                            + "; start 'flaredb pd --join' there first");
        }
        if (isOfOtherCluster(response)) {
            throw cannotAdd(
                    address,
                    "it belongs to cluster %s; start it with --join and an empty data directory"
                            .formatted(Long.toUnsignedString(response.getClusterId())));
        }
        if (!response.getAddress().equals(address)) {
            throw cannotAdd(
                    address,
                    response.getAddress().isEmpty()
                            ? "it is still starting; retry"
                            : "it advertises %s; use that address"
                                    .formatted(response.getAddress()));
        }
        if (response.getMemberId() != 0 && members().find(response.getMemberId()) == null) {
            throw cannotAdd(
                    address,
                    "it has the data of %s, which was removed; start it with an empty data directory"
                            .formatted(name(response.getMemberId())));
        }
        requireSupported(address, response.getVersion());
        return response;
    }

    private void requireSupported(String address, NodeVersion version) {
        String tooOld =
                ClusterVersion.findProblem(version, term.metadata().current().clusterVersion());
        if (tooOld != null) {
            throw cannotAdd(address, "it " + tooOld);
        }
    }

    /**
     * Returns whether the process at an address responds, and can become a member or is joining.
     */
    boolean isAvailable(String address) {
        try {
            return !voters().contains(probeNewMember(address).getMemberId());
        } catch (PlacementDriverException.MembershipRejected e) {
            return false;
        }
    }

    /** Allocates an ID and initializes the process with it. */
    private long create(String address, NodeVersion version) {
        for (PdMember member : members().members()) {
            if (!member.getAddress().equals(address)) {
                continue;
            }
            if (voters().contains(member.getId())) {
                throw cannotAdd(
                        address,
                        "it is the address of %s, which has lost its data; run 'flaredb pd member remove %s' first"
                                .formatted(
                                        name(member.getId()),
                                        Long.toUnsignedString(member.getId())));
            }
            unlist(member.getId());
        }
        if (members().members().size() >= MAX_MEMBERS) {
            throw cannotAdd(
                    address,
                    "PD has the maximum of %d members; remove one first".formatted(MAX_MEMBERS));
        }
        long id = members().nextId();
        changeList(list -> {
            requireSupported(
                    address, version); // The cluster version may have risen since the probe.
            return list.with(id, address);
        });
        OneShotCall<CreateMemberResponse> call =
                node.call(
                        HostAndPort.parse(address),
                        PdMembershipGrpc.getCreateMemberMethod(),
                        CreateMemberRequest.newBuilder()
                                .setClusterId(node.clusterId())
                                .setMemberId(id)
                                .addAllMembers(members().members())
                                .build(),
                        CREATE_TIMEOUT);
        if (call.await() == null) {
            unlist(id);
            throw cannotAdd(
                    address,
                    call.status().getCode() == Status.Code.FAILED_PRECONDITION
                            ? String.valueOf(call.status().getDescription())
                            : call.describeFailure());
        }
        return id;
    }

    private void promote(long id, String address) {
        for (int attempt = 1; ; attempt++) {
            try {
                await(group.addPeer(PdNode.peer(id)));
                return;
            } catch (NotCaughtUpException e) {
                if (attempt == CATCH_UP_ATTEMPTS || !prober.respondsAt(id, address)) {
                    unlist(id);
                    throw cannotAdd(address, "it did not catch up with the leader; check its log");
                }
            }
        }
    }

    /**
     * Removes a member. Idempotent.
     *
     * @throws PlacementDriverException.NotLeader if this member is the one to remove. It has
     *     transferred the leadership, and the new leader must repeat the call
     */
    void remove(long id) {
        if (members().wasRemoved(id)) {
            return;
        }
        requireListed(id);
        if (voters().contains(id)) {
            List<PdMemberStatus> remaining =
                    survey().stream()
                            .filter(status ->
                                    status.getMember().getId() != id
                                            && status.getState()
                                                    != PdMemberState.PD_MEMBER_STATE_JOINING)
                            .toList();
            List<Long> up =
                    remaining.stream()
                            .filter(status -> status.getState() == PdMemberState.PD_MEMBER_STATE_UP)
                            .map(status -> status.getMember().getId())
                            .toList();
            if (remaining.isEmpty()) {
                throw new PlacementDriverException.MembershipRejected(
                        "cannot remove %s: it is the only member; add another one first"
                                .formatted(name(id)));
            }
            if (up.size() <= remaining.size() / 2) {
                throw new PlacementDriverException.MembershipRejected(
                        "cannot remove %s: only %d of the %d remaining members would be up, which is no majority; restore or remove the unavailable members first"
                                .formatted(name(id), up.size(), remaining.size()));
            }
            if (id == node.memberId()) {
                await(group.transferLeadership(PdNode.peer(up.getLast())));
                throw node.notLeader();
            }
            await(group.removePeer(PdNode.peer(id)));
        }
        unlist(id);
        LOG.info("removed {}", name(id));
    }

    /** Returns when the member is the Raft leader. */
    void transferLeadership(long id) {
        requireListed(id);
        if (id == node.memberId()) {
            return;
        }
        if (survey().stream()
                .noneMatch(status ->
                        status.getMember().getId() == id
                                && status.getState() == PdMemberState.PD_MEMBER_STATE_UP)) {
            throw new PlacementDriverException.MembershipRejected(
                    "cannot transfer the leadership to %s: it is not up; see 'flaredb pd member list'"
                            .formatted(name(id)));
        }
        await(group.transferLeadership(PdNode.peer(id)));
    }

    /** Commits a member's new address if the member responds there. */
    void recordAddress(long id, String address) {
        PdMember member = members().find(id);
        if (member != null
                && !member.getAddress().equals(address)
                && prober.respondsAt(id, address)) {
            changeList(list -> list.with(id, address));
            LOG.info("{} has moved from {} to {}", name(id), member.getAddress(), address);
        }
    }

    private void requireListed(long id) {
        if (members().find(id) == null) {
            throw new PlacementDriverException.NotFound(
                    name(id) + " does not exist; see 'flaredb pd member list'");
        }
    }

    private void unlist(long id) {
        changeList(list -> list.without(id));
    }

    private void changeList(UnaryOperator<MemberList> change) {
        term.metadata()
                .change(state -> List.of(MetadataCodec.members(change.apply(state.members()))));
    }

    private Set<Long> voters() {
        try {
            return ids(group.voters());
        } catch (RaftFailure e) {
            throw node.notLeader();
        }
    }

    private Set<Long> aliveVoters() {
        return ids(await(group.aliveVoters()));
    }

    private static Set<Long> ids(List<RaftPeer> peers) {
        return peers.stream().map(RaftPeer::storeId).collect(Collectors.toSet());
    }

    /**
     * Waits without a timeout. Raft ends each operation, at the latest when the leader steps down.
     */
    private <T> T await(CompletableFuture<T> operation) {
        try {
            return operation.join();
        } catch (CompletionException e) {
            throw switch (e.getCause()) {
                case NotCaughtUpException lagging -> lagging;
                case NotLeaderException _ -> node.notLeader();
                case RaftFailure failure -> new PlacementDriverException.Unavailable(failure);
                case null, default -> e;
            };
        }
    }

    private static PlacementDriverException cannotAdd(String address, String reason) {
        return new PlacementDriverException.MembershipRejected(
                "cannot add " + address + " to PD: " + reason);
    }

    static String name(long id) {
        return HostRole.PLACEMENT_DRIVER.describe(id);
    }
}
