package io.flaredb.kv.session;

import io.flaredb.kv.apply.KvStateMachine;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.ObjLongConsumer;

/** Dumps a region's deduplication records as strings for comparison. */
final class SessionDump {
    private SessionDump() {}

    /** Returns one map entry for the clock, one per session and one per result. */
    static Map<String, String> of(KvStateMachine machine) {
        SessionDelta delta = machine.sessions().newDelta();
        SessionTable table = delta.table();
        Map<String, String> dump = new TreeMap<>();
        dump.put(
                "clock",
                table.clockMillis()
                        + " "
                        + table.floors().shared()
                        + " "
                        + table.floors().byOwner());
        for (SessionState session : table.sessions().toList()) {
            dump.put(
                    session.id().toString(),
                    "from %d, active at %d, position %d"
                            .formatted(
                                    session.lowest(),
                                    session.lastActiveMillis(),
                                    session.lastPosition()));
            forEachResult(
                    session,
                    (outcome, sequence) ->
                            dump.put(
                                    session.id() + " " + sequence,
                                    HexFormat.of().formatHex(outcome)));
        }
        machine.sessions().committed(delta);
        return dump;
    }

    static void forEachResult(SessionState session, ObjLongConsumer<byte[]> each) {
        session.blockNumbers()
                .forEach(number -> Objects.requireNonNull(session.block(number)).forEach(each));
    }
}
