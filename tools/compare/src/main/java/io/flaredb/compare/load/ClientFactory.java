package io.flaredb.compare.load;

import io.flaredb.bench.Target;

/** Opens clients of one compared system. */
@FunctionalInterface
public interface ClientFactory {
    /**
     * Opens a client with its own connection. Clients share I/O threads if their library allows it.
     *
     * @param pipelined whether the client will have several operations in flight
     * @throws Exception on any failure, which terminates the process
     */
    Target open(boolean pipelined) throws Exception;

    /**
     * Opens a pipelined client that sends {@link Scenario#DEADLINE} with its puts, if the protocol
     * has deadlines.
     *
     * @throws Exception on any failure, which terminates the process
     */
    default Target openWithDeadline() throws Exception {
        return open(true);
    }
}
