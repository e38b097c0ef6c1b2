package io.flaredb.net.connect;

import io.flaredb.proto.pd.GetClusterInfoResponse;

/**
 * Maps the member IDs of the placement driver (PD) to generations. Each rebuild of a lost PD starts
 * a new generation with its own range of member IDs. A member therefore knows its generation from
 * its identity, before it has received any metadata.
 */
public final class PdGeneration {
    /** The highest generation. */
    public static final long MAX = 1_000_000;

    private static final long MEMBER_IDS = 1_000_000;

    private PdGeneration() {}

    /** Returns the generation of a member. The members of a PD that was never rebuilt have 0. */
    public static long ofMember(long memberId) {
        return Long.divideUnsigned(memberId, MEMBER_IDS);
    }

    /** Returns the generation of the responder or, if that runs no member, of its leader. */
    static long of(GetClusterInfoResponse info) {
        return ofMember(info.hasResponder() ? info.getResponder().getId() : info.getLeaderId());
    }

    /** Returns the ID of a generation's first member. */
    public static long firstMemberId(long generation) {
        return generation * MEMBER_IDS + 1;
    }

    /** Explains why a server of an earlier generation is ignored. */
    public static String describeSuperseded(String address) {
        return "placement driver at " + address + " has been replaced by 'flaredb recover pd'";
    }
}
