package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;

/** Identifies the client session of an idempotent write. See {@link ClientRequestId}. */
public record SessionId(long clientId, long startMillis) implements Comparable<SessionId> {
    public static SessionId of(ClientRequestId id) {
        return new SessionId(id.clientId(), id.sessionStartMillis());
    }

    @Override
    public int compareTo(SessionId other) {
        int clients = Long.compareUnsigned(clientId, other.clientId);
        return clients != 0 ? clients : Long.compare(startMillis, other.startMillis);
    }
}
