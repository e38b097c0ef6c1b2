package io.flaredb.raft;

/**
 * The kind of server whose Raft groups a host runs. Hosts of different roles can share a process
 * and a port: each role has its own gRPC service name, thread pools and timers, so a stalled store
 * does not delay the placement driver.
 */
public enum HostRole {
    /** A store, which replicates regions. */
    STORE("store"),
    /** A member of the placement driver. Its member ID serves as the store ID. */
    PLACEMENT_DRIVER("PD member");

    private final String noun;

    HostRole(String noun) {
        this.noun = noun;
    }

    /** Names a server of this role in a message, for example "store 3". */
    public String describe(long id) {
        return noun + " " + Long.toUnsignedString(id);
    }
}
