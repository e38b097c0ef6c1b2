package io.flaredb.client.admin;

import java.util.Optional;

/**
 * A member of the placement driver (PD), as its leader sees it.
 *
 * @param id unsigned, never 0 and never reused
 * @param address the advertised "host:port"; empty if the member has only run embedded
 * @param leader whether the member is the leader
 * @param problem why the member is unreachable or wiped, or else an empty string
 * @param version the release that the member runs, or empty if it has not responded
 */
public record PdMemberInfo(
        long id,
        String address,
        boolean leader,
        State state,
        String problem,
        Optional<ServerVersion> version) {
    /** Whether a member contributes to the quorum. */
    public enum State {
        /** The member votes and responds to the leader. */
        UP,
        /** The member does not vote: it is catching up, or a change was interrupted. */
        JOINING,
        /** The member does not respond to the leader. */
        UNREACHABLE,
        /** A process without PD data runs at the member's address. */
        WIPED,
        /** This version of the client does not recognize the state. */
        UNKNOWN
    }
}
