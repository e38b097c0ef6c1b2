package io.flaredb.kv.session;

import io.flaredb.kv.apply.KvStateMachine;
import java.util.HexFormat;
import java.util.Map;
import java.util.TreeMap;

/** What a region remembers of numbered writes, in words that can be compared. */
final class SessionDump {
    private SessionDump() {}

    /** By session, and by session and sequence. */
    static Map<String, String> of(KvStateMachine machine) {
        SessionTable table = machine.sessions().table();
        Map<String, String> remembered = new TreeMap<>();
        remembered.put("clock", table.clockMillis() + " " + table.retainedFromMillis());
        for (SessionState session : table.sessions()) {
            remembered.put(
                    session.id().toString(),
                    "from %d, active at %d, place %d"
                            .formatted(
                                    session.lowest(),
                                    session.lastActiveMillis(),
                                    session.lastPlace()));
            session.forEach((outcome, sequence) ->
                    remembered.put(
                            session.id() + " " + sequence, HexFormat.of().formatHex(outcome)));
        }
        return remembered;
    }
}
