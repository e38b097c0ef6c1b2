package io.flaredb.raft.transport;

/** Signals a Raft message that no correct replica sends. */
final class InvalidRaftMessageException extends Exception {
    InvalidRaftMessageException(String message) {
        super(message, null, false, false);
    }
}
