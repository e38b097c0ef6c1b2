package io.flaredb.raft.transport;

import com.google.protobuf.Message;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.shaded.jraft.rpc.RaftServerService;
import io.flaredb.shaded.jraft.rpc.RpcRequestClosure;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.RequestVoteResponse;
import io.flaredb.shaded.jraft.rpc.impl.core.RequestVoteRequestProcessor;
import java.util.concurrent.Executor;

/**
 * Decides one replica's pre-votes and votes so that a live majority can elect a leader at every
 * stage of a configuration change. JRaft's own rules fail in two cases, which sections 4.1 and
 * 4.2.2 of Ongaro's "Consensus: Bridging Theory and Practice" describe.
 *
 * <p>JRaft denies a pre-vote to a candidate that the voter's configuration lacks, although that
 * configuration may be outdated or empty. This class ignores the configuration. A peer whose
 * removal is committed still cannot pass the pre-vote: each quorum that it could use contains a
 * voter with a later configuration entry, and thus with a more recent log.
 *
 * <p>JRaft does not let a replica campaign once its log has the entry that removes it. If no other
 * replica has that entry, the others need its vote, but their logs are shorter. Such a replica
 * therefore requires only the joint entry that began its removal. This is safe because a candidate
 * with that entry also needs a majority of the new voters, and so did every later commit.
 */
public final class VoteHandler extends RequestVoteRequestProcessor {
    private final LocalReplica replica;

    public VoteHandler(Executor executor, LocalReplica replica) {
        super(executor);
        this.replica = replica;
    }

    @Override
    public Message processRequest0(
            RaftServerService group, RequestVoteRequest request, RpcRequestClosure done) {
        RequestVoteRequest adjusted = waiveEntriesAfterRemoval(request);
        return request.getPreVote()
                ? preVote((Node) group, adjusted)
                : group.handleRequestVoteRequest(adjusted);
    }

    private RequestVoteRequest waiveEntriesAfterRemoval(RequestVoteRequest request) {
        LogId joint = replica.jointEntryOfRemoval();
        return joint != null && reaches(request, joint)
                ? request.toBuilder()
                        .setLastLogTerm(request.getTerm())
                        .setLastLogIndex(Long.MAX_VALUE)
                        .build()
                : request;
    }

    /**
     * A pre-vote changes no state, so it needs no lock. {@link LeaseVoteGuard} denies it on a
     * follower that has a leader.
     */
    private RequestVoteResponse preVote(Node node, RequestVoteRequest request) {
        long term = replica.term();
        boolean granted =
                switch (node.getNodeState()) {
                    case STATE_FOLLOWER, STATE_CANDIDATE ->
                            request.getTerm() >= term && reaches(request, replica.lastEntry());
                    default -> false;
                };
        return RequestVoteResponse.newBuilder().setTerm(term).setGranted(granted).build();
    }

    private static boolean reaches(RequestVoteRequest candidate, LogId entry) {
        return new LogId(candidate.getLastLogIndex(), candidate.getLastLogTerm()).compareTo(entry)
                >= 0;
    }
}
