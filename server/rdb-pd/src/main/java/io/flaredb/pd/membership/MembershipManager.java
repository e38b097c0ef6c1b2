package io.flaredb.pd.membership;

import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.replication.LeaderTerm;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.AddMemberResponse;
import io.flaredb.proto.pd.CreateMemberRequest;
import io.flaredb.proto.pd.CreateMemberResponse;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.ListMembersResponse;
import io.flaredb.proto.pd.PdMember;
import io.flaredb.proto.pd.ProbeMemberRequest;
import io.flaredb.proto.pd.ProbeMemberResponse;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.RemoveMemberResponse;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import io.flaredb.proto.pd.TransferPdLeaderResponse;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.runtime.TickExecutor;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Manages the placement driver's membership in one process, whether or not it runs a member.
 *
 * <p>A background thread looks for the other members while there is no leader. On the leader, it
 * maintains the members. The methods that serve requests block, and throw {@link
 * PlacementDriverException} or {@link IllegalArgumentException}. Thread-safe.
 */
public final class MembershipManager implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MembershipManager.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    /** A follower that needs a snapshot learns a new leader's address only from an announcement. */
    private static final int ROUNDS_PER_LEADER_ANNOUNCEMENT = 20;

    private final PdNode node;
    private final List<String> join;
    private final Runnable onRemoved;
    private final MemberDiscovery discovery;
    private final ReentrantLock changeLock = new ReentrantLock(true);
    private final LogRateLimiter warnings = new LogRateLimiter();
    private final Thread thread =
            Thread.ofPlatform().daemon().name("pd-membership").unstarted(this::run);
    private final Thread eventThread =
            Thread.ofPlatform().daemon().name("pd-events").unstarted(this::recordEvents);
    private volatile boolean closed;

    // Only the background thread uses the next two fields.
    private @Nullable MemberMaintainer maintainer;
    private long roundsInTerm;

    /**
     * Creates a manager.
     *
     * @param join addresses at which the cluster can be found; may be empty
     * @param onRemoved called on the background thread when the node's member has been removed
     */
    public MembershipManager(PdNode node, List<HostAndPort> join, Runnable onRemoved) {
        this.node = node;
        this.join = join.stream().map(HostAndPort::toString).toList();
        this.onRemoved = onRemoved;
        this.discovery = new MemberDiscovery(node, this.join);
    }

    /** Starts the background thread. It is idle until the node runs a member. */
    public void start() {
        thread.start();
        eventThread.start();
    }

    /** Has its own thread, because a member change can block for many seconds. */
    private void recordEvents() {
        while (!closed && !node.isClosed()) {
            try {
                LeaderTerm term = node.currentTerm();
                if (term != null) {
                    term.driver().events().record();
                }
            } catch (RuntimeException e) {
                if (!closed && warnings.isDue()) {
                    LOG.warn("cannot record the cluster's events: {}", e.toString());
                }
            }
            LockSupport.parkNanos(TickExecutor.untilNext(INTERVAL));
        }
    }

    private void run() {
        while (!closed && !node.isClosed()) {
            boolean hasChanged = false;
            try {
                hasChanged = node.group() != null && runRound();
            } catch (PlacementDriverException.NotLeader e) {
                // The next leader continues.
            } catch (RuntimeException e) {
                if (!closed && warnings.isDue()) {
                    // An election may interrupt a change. A lasting loss of the quorum has its own
                    // warning.
                    boolean isTransient = e instanceof PlacementDriverException.Unavailable;
                    String cause =
                            e instanceof PlacementDriverException ? e.getMessage() : e.toString();
                    LOG.atLevel(isTransient ? Level.INFO : Level.WARN)
                            .log("cannot maintain the PD members: {}", cause);
                }
            }
            if (!hasChanged && !closed) {
                LockSupport.parkNanos(TickExecutor.untilNext(INTERVAL));
            }
        }
    }

    private boolean runRound() {
        if (node.info().getLeaderId() == 0 && discovery.announce() && !closed) {
            onRemoved.run();
            return false;
        }
        discovery.followMovedMembers();
        LeaderTerm term = node.currentTerm();
        if (term == null) {
            maintainer = null;
            return false;
        }
        if (maintainer == null || !maintainer.belongsTo(term)) {
            maintainer = new MemberMaintainer(node, term, join);
            roundsInTerm = 0;
        }
        if (roundsInTerm++ % ROUNDS_PER_LEADER_ANNOUNCEMENT == 0
                && node.addresses().members().size() > 1) {
            discovery.announce();
        }
        changeLock.lock();
        try {
            return maintainer.run(discovery.movedMembers());
        } finally {
            changeLock.unlock();
        }
    }

    /** Returns the members in ID order. Leader only. */
    public ListMembersResponse list() {
        LeaderTerm term = node.leaderTerm();
        return ListMembersResponse.newBuilder()
                .setClusterId(node.clusterId())
                .addAllMembers(new MemberChanger(node, term).surveyWithVersions())
                .build();
    }

    /**
     * Makes the process at an address a member, and returns when it votes. Idempotent. Leader only.
     *
     * @param isCancelled tested before the change begins, which may be after another change
     */
    public AddMemberResponse add(AddMemberRequest request, BooleanSupplier isCancelled) {
        String address = MemberProber.canonical(request.getAddress());
        AddMemberResponse.Builder response = AddMemberResponse.newBuilder();
        change(isCancelled, changer -> response.setMember(changer.add(address)));
        return response.build();
    }

    /** Removes a member. Idempotent. Leader only. */
    public RemoveMemberResponse remove(RemoveMemberRequest request, BooleanSupplier isCancelled) {
        change(isCancelled, changer -> changer.remove(request.getMemberId()));
        return RemoveMemberResponse.getDefaultInstance();
    }

    /** Makes a member the leader. Idempotent. Leader only. */
    public TransferPdLeaderResponse transferLeadership(
            TransferPdLeaderRequest request, BooleanSupplier isCancelled) {
        change(isCancelled, changer -> changer.transferLeadership(request.getMemberId()));
        return TransferPdLeaderResponse.getDefaultInstance();
    }

    private void change(BooleanSupplier isCancelled, Consumer<MemberChanger> work) {
        changeLock.lock();
        try {
            if (isCancelled.getAsBoolean()) {
                throw Status.CANCELLED.asRuntimeException();
            }
            work.accept(new MemberChanger(node, node.leaderTerm()));
        } finally {
            changeLock.unlock();
        }
    }

    /** Describes this process to another one, and notes the sender's address. Never blocks. */
    public ProbeMemberResponse probe(ProbeMemberRequest request) {
        GetClusterInfoResponse info = node.info();
        ProbeMemberResponse.Builder response =
                ProbeMemberResponse.newBuilder()
                        .setClusterId(info.getClusterId())
                        .setMemberId(node.memberId())
                        .setVersion(node.options().version())
                        .setAddress(node.advertisedAddress())
                        .addAllMembers(info.getMembersList());
        if (request.hasSender()
                && node.isInitialized()
                && request.getClusterId() == node.clusterId()) {
            PdMember sender = request.getSender();
            discovery.noteAddress(sender.getId(), MemberProber.canonical(sender.getAddress()));
            response.setSenderRemoved(node.state().members().wasRemoved(sender.getId()));
        }
        return response.build();
    }

    /** Initializes this process as a new member, at the request of the leader. */
    public CreateMemberResponse createMember(CreateMemberRequest request) {
        List<PdMember> members = request.getMembersList();
        if (members.size() < 2 || members.size() > MemberChanger.MAX_MEMBERS) {
            throw new IllegalArgumentException(
                    "members has %d entries; it must have between 2 and %d"
                            .formatted(members.size(), MemberChanger.MAX_MEMBERS));
        }
        members.forEach(member -> MemberProber.canonical(member.getAddress()));
        if (!members.contains(
                PdMember.newBuilder()
                        .setId(request.getMemberId())
                        .setAddress(node.advertisedAddress())
                        .build())) {
            throw new IllegalArgumentException(
                    "members does not list member_id at this server's address, "
                            + node.advertisedAddress());
        }
        requireOwnCluster(request.getClusterId());
        try {
            node.createMember(request.getClusterId(), request.getMemberId(), members);
        } catch (IllegalStateException e) {
            throw new PlacementDriverException.MembershipRejected(String.valueOf(e.getMessage()));
        }
        LOG.info(
                "this server is now {} of cluster {}",
                MemberChanger.name(request.getMemberId()),
                Long.toUnsignedString(request.getClusterId()));
        return CreateMemberResponse.getDefaultInstance();
    }

    /** Keeps the leader of another cluster from claiming this process. */
    private void requireOwnCluster(long clusterId) {
        long own = node.info().getClusterId();
        boolean matches =
                own != 0
                        ? own == clusterId
                        : new MemberProber(node)
                                .probeAll(join).stream()
                                        .anyMatch(response -> response.getClusterId() == clusterId);
        if (!matches) {
            throw new PlacementDriverException.MembershipRejected(
                    "its --join list does not lead to cluster %s; correct the list"
                            .formatted(Long.toUnsignedString(clusterId)));
        }
    }

    /** Stops the background thread. A change in flight fails when the node closes. Idempotent. */
    @Override
    public void close() {
        closed = true;
        LockSupport.unpark(thread);
        LockSupport.unpark(eventThread);
    }
}
