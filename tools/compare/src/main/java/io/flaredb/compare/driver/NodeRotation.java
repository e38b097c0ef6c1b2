package io.flaredb.compare.driver;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/** Assigns clients to the nodes of a cluster in turn, starting with the leader. Not thread-safe. */
final class NodeRotation {
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(90);
    private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final List<String> addresses;
    private int nextPipelined;
    private int nextSequential;

    private NodeRotation(List<String> addresses, int leader) {
        this.addresses = addresses;
        nextPipelined = leader;
        nextSequential = leader;
    }

    /** Waits until the cluster has a leader. */
    static NodeRotation fromLeader(List<String> addresses, Predicate<String> isLeader)
            throws TimeoutException {
        long deadlineNanos = System.nanoTime() + TIMEOUT_NANOS;
        while (System.nanoTime() - deadlineNanos < 0) {
            Optional<String> leader = addresses.stream().filter(isLeader).findFirst();
            if (leader.isPresent()) {
                return new NodeRotation(addresses, addresses.indexOf(leader.get()));
            }
            LockSupport.parkNanos(RETRY_NANOS);
        }
        throw new TimeoutException("timed out waiting for a leader among " + addresses);
    }

    /**
     * Returns the next client's node. A scenario uses one kind of client, so each kind has its own
     * turn.
     */
    String next(boolean pipelined) {
        int turn = pipelined ? nextPipelined++ : nextSequential++;
        return addresses.get(turn % addresses.size());
    }
}
