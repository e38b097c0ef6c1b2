package io.flaredb.raft;

/**
 * The kind of server whose Raft groups a host runs. Hosts of different roles can share a process
 * and a port: each role has its own gRPC service name, thread pools and timers, so a stalled store
 * does not delay the placement driver.
 */
public enum HostRole {
    /** A store, which replicates regions. */
    STORE("store", "store"),
    /** A member of the placement driver. Its member ID serves as the store ID. */
    PLACEMENT_DRIVER("PD member", "pd");

    private final String noun;
    private final String label;

    HostRole(String noun, String label) {
        this.noun = noun;
        this.label = label;
    }

    /** Returns the value of the {@code component} label of metrics. */
    public String label() {
        return label;
    }

    /** Names a server of this role in a message, for example "store 3". */
    public String describe(long id) {
        return noun + " " + Long.toUnsignedString(id);
    }
}
