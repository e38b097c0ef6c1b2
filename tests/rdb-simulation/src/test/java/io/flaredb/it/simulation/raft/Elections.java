package io.flaredb.it.simulation.raft;

import static io.flaredb.it.simulation.raft.SimulatedGroup.ELECTION_NANOS;

import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.transport.LeaseVoteGuard;
import io.flaredb.raft.transport.LocalReplica;
import io.flaredb.raft.transport.VoteHandler;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.core.State;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.rpc.RaftServerService;
import io.flaredb.shaded.jraft.rpc.RpcRequestClosure;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.HashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A replica's part in elections. The production {@link VoteHandler} and {@link LeaseVoteGuard}
 * decide its votes. This class supplies only the rules of the SOFAJRaft node behind them.
 */
final class Elections {
    /** A vote request, and the votes that it has received. */
    private record Ballot(RequestVoteRequest request, boolean isTransfer, Set<RaftPeer> granted) {}

    private final SimulatedGroup<?> group;
    private final DurableLog log;
    private final VoteHandler handler;
    private final RaftServerService node;
    private final LeaseVoteGuard guard;
    private final String groupId;
    private @Nullable Ballot ballot;
    private long timerStartNanos; // includes the random part of the timeout

    Elections(SimulatedGroup<?> group, LocalReplica stored) {
        this.group = group;
        this.log = group.log;
        this.handler = new VoteHandler(group.process, stored);
        this.guard = group.host.voteGuard;
        this.groupId = group.region().toString();
        this.node =
                (RaftServerService)
                        Proxy.newProxyInstance(
                                Node.class.getClassLoader(),
                                new Class<?>[] {Node.class, RaftServerService.class},
                                (_, method, arguments) -> invokeNode(method, arguments));
    }

    void postpone() {
        timerStartNanos =
                group.process.nanoTime() + group.process.random().nextLong(ELECTION_NANOS / 2);
    }

    void campaignIfDue() {
        if (group.process.nanoTime() - timerStartNanos >= group.host.electionNanos) {
            campaign(/* isPreVote= */ true);
        }
    }

    void endCampaign() {
        ballot = null;
    }

    void recordLeaderContact() {
        guard.recordLeaderContact(groupId);
    }

    /** Handles the TimeoutNow request of a leader that hands over its group. */
    void onTransfer(long term) {
        guard.recordTransfer(groupId, term);
        campaignAfter(term);
    }

    /** Campaigns without a pre-vote, if this replica is a follower in the term. */
    void campaignAfter(long term) {
        if (group.isRunning() && term == log.term() && nodeState() == State.STATE_FOLLOWER) {
            campaign(/* isPreVote= */ false);
        }
    }

    void close() {
        guard.remove(groupId);
    }

    private void campaign(boolean isPreVote) {
        RaftPeer self = group.self();
        group.follow(log.term(), null);
        postpone();
        if (group.snapshots.isFetching() || !log.voters().all().contains(self)) {
            return;
        }
        long term = log.term() + 1;
        var next =
                new Ballot(
                        RequestVoteRequest.newBuilder()
                                .setPreVote(isPreVote)
                                .setServerId(PeerIdCodec.of(self).toString())
                                .setTerm(term)
                                .setLastLogTerm(log.termAt(log.lastIndex()))
                                .setLastLogIndex(log.lastIndex())
                                .setGroupId(groupId)
                                .setPeerId("")
                                .build(),
                        !isPreVote && guard.isTransferElection(groupId, term),
                        new HashSet<>());
        if (!isPreVote) {
            log.save(term, next.request().getServerId());
        }
        ballot = next;
        for (RaftPeer peer : log.voters().all()) {
            if (!peer.equals(self) && !violatesLease(next)) {
                group.send(peer, voter -> voter.elections.onRequest(self, next));
            }
        }
        onResponse(next, self, log.term(), true);
    }

    private boolean violatesLease(Ballot election) {
        return !election.isTransfer() && guard.hasActiveLeader(groupId);
    }

    private void onRequest(RaftPeer candidate, Ballot election) {
        var response =
                (RequestVoteResponse)
                        handler.processRequest0(
                                node, election.request(), new RpcRequestClosure(null));
        boolean granted = response.getGranted() && !violatesLease(election);
        group.send(
                candidate,
                other ->
                        other.elections.onResponse(
                                election, group.self(), response.getTerm(), granted));
    }

    private void onResponse(Ballot election, RaftPeer voter, long term, boolean granted) {
        group.observeTerm(term);
        if (election != ballot
                || !granted
                || !election.granted().add(voter)
                || !log.voters().isQuorum(election.granted()::contains)) {
            return;
        }
        if (election.request().getPreVote()) {
            campaign(/* isPreVote= */ false);
        } else {
            ballot = null;
            group.becomeLeader();
        }
    }

    private Object invokeNode(Method method, Object[] arguments) {
        return switch (method.getName()) {
            case "getNodeState" -> nodeState();
            case "handlePreVoteRequest" -> preVote((RequestVoteRequest) arguments[0]);
            case "handleRequestVoteRequest" -> vote((RequestVoteRequest) arguments[0]);
            default -> throw new UnsupportedOperationException(method.getName());
        };
    }

    private State nodeState() {
        if (group.leadership != null) {
            return group.isElected() ? State.STATE_LEADER : State.STATE_TRANSFERRING;
        }
        return ballot == null || ballot.request().getPreVote()
                ? State.STATE_FOLLOWER
                : State.STATE_CANDIDATE;
    }

    /** SOFAJRaft's own pre-vote, which a correct {@link VoteHandler} does not use. */
    private RequestVoteResponse preVote(RequestVoteRequest request) {
        return response(
                log.voters().all().contains(PeerIdCodec.parse(request.getServerId()))
                        && !group.knowsLeader()
                        && isEligible(request));
    }

    private RequestVoteResponse vote(RequestVoteRequest request) {
        group.observeTerm(request.getTerm());
        if (isEligible(request) && log.vote().isEmpty()) {
            group.follow(log.term(), null);
            log.save(log.term(), request.getServerId());
            postpone();
        }
        return response(
                request.getTerm() == log.term() && log.vote().equals(request.getServerId()));
    }

    private boolean isEligible(RequestVoteRequest request) {
        var last = new LogId(log.lastIndex(), log.termAt(log.lastIndex()));
        return request.getTerm() >= log.term()
                && new LogId(request.getLastLogIndex(), request.getLastLogTerm()).compareTo(last)
                        >= 0;
    }

    private RequestVoteResponse response(boolean granted) {
        return RequestVoteResponse.newBuilder().setTerm(log.term()).setGranted(granted).build();
    }
}
