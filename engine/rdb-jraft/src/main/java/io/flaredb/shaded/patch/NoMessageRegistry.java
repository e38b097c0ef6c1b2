package io.flaredb.shaded.patch;

/**
 * Replaces JRaft's {@code ProtobufMsgFactory}, a registry of message classes by name.
 *
 * <p>The original reads unrelocated class names from the resource {@code raft.desc}. Only the Bolt
 * transport and file-based storage look up messages by name, and FlareDB uses neither.
 */
public final class NoMessageRegistry {
    private NoMessageRegistry() {}

    /** Does nothing. JRaft calls this method when it initializes its RPC client. */
    public static void load() {}
}
