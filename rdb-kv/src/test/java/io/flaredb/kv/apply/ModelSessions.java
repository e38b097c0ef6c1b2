package io.flaredb.kv.apply;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionId;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** What one region should remember of numbered writes, said with plain maps and without bounds. */
final class ModelSessions {
    private final Map<SessionId, Remembered> sessions = new HashMap<>();
    private long clock;
    private long rememberedFrom;

    /** Fates by sequence; {@link DedupResult.Fenced} for what was settled before it came. */
    private static final class Remembered {
        private final Map<Long, DedupResult> fates = new HashMap<>();
        private long lowest;
        private long lastActive;
    }

    /**
     * @param decide what the write comes to if it is new
     */
    DedupResult apply(ClientRequestId id, long now, Supplier<CommandResult> decide) {
        clock = Math.max(clock, now);
        DedupResult known = find(id);
        if (known == null) {
            CommandResult outcome = decide.get();
            remember(id, new DedupResult.Duplicate(withoutValue(outcome)));
            return new DedupResult.Applied(outcome);
        }
        use(id);
        return known instanceof DedupResult.Fenced
                ? new DedupResult.Expired(rememberedFrom)
                : known;
    }

    DedupResult settle(ClientRequestId id, long now) {
        clock = Math.max(clock, now);
        DedupResult known = find(id);
        if (known == null) {
            remember(id, new DedupResult.Fenced());
            return new DedupResult.Fenced();
        }
        use(id);
        return known;
    }

    void forgetIdle(long before) {
        sessions.entrySet()
                .removeIf(entry -> {
                    boolean idle = entry.getValue().lastActive < before;
                    if (idle) {
                        rememberedFrom = Math.max(rememberedFrom, entry.getKey().startMillis() + 1);
                    }
                    return idle;
                });
    }

    private @Nullable DedupResult find(ClientRequestId id) {
        Remembered session = sessions.get(SessionId.of(id));
        if (session == null) {
            return id.sessionStartMillis() < rememberedFrom
                    ? new DedupResult.Expired(rememberedFrom)
                    : null;
        }
        return id.sequence() < session.lowest
                ? new DedupResult.Expired(rememberedFrom)
                : session.fates.get(id.sequence());
    }

    private void remember(ClientRequestId id, DedupResult fate) {
        sessions.computeIfAbsent(SessionId.of(id), any -> new Remembered())
                .fates
                .put(id.sequence(), fate);
        use(id);
    }

    private void use(ClientRequestId id) {
        Remembered session = sessions.get(SessionId.of(id));
        if (session != null) {
            session.lowest = Math.max(session.lowest, id.lowestInFlight());
            session.lastActive = clock;
        }
    }

    private static CommandResult withoutValue(CommandResult outcome) {
        return outcome instanceof CommandResult.Conflict(long version, var _)
                ? new CommandResult.Conflict(version, null)
                : outcome;
    }
}
