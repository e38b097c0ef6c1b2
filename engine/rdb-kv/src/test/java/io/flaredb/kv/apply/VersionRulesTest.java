package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.testlog.MemoryDirectories;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tuple;

/**
 * Checks the version and deduplication invariants across restarts, crashes and snapshot installs. A
 * key's versions strictly increase, a retry returns the original result, and replicas that applied
 * the same log have the same data.
 *
 * <p>The seed is printed; {@code -Dflaredb.seed=...} replays it.
 */
class VersionRulesTest {
    private static final int SESSIONS = 4;
    private static final long SESSION_MILLIS = 10;

    sealed interface Step {}

    record Plain(Draft draft) implements Step {}

    /**
     * An idempotent write.
     *
     * @param below the distance from its sequence number down to the lowest one in flight
     * @param tick how far the leader's clock moves before it
     */
    record Idempotent(int session, int sequence, int below, int tick, Draft draft)
            implements Step {}

    record Resolve(int session, int sequence) implements Step {}

    record ExpireIdle(int since) implements Step {}

    record CatchUp(int replica, int batchEntries) implements Step {}

    record Flush(int replica) implements Step {}

    record Restart(int replica) implements Step {}

    record Crash(int replica) implements Step {}

    record Install(int from) implements Step {}

    enum Kind {
        SWAP,
        DELETE,
        CHECK,
        /** An unconditional put if it is the only kind; otherwise a swap. */
        PUT,
        /** A range deletion if it is the first kind; otherwise a delete. */
        DELETE_RANGE
    }

    /**
     * A template for a CAS command. Its expected versions are filled in when it runs.
     *
     * @param kinds one operation per key, starting at key 'a' + {@code first}; several form a batch
     * @param offset added to the last key's current version; 0 makes the command succeed
     */
    record Draft(int first, List<Kind> kinds, long offset) {
        Command command(ModelStore model, Bytes value) {
            List<CasStep> steps = new ArrayList<>();
            for (int i = 0; i < kinds.size(); i++) {
                Bytes key = Bytes.utf8(String.valueOf((char) ('a' + first + i)));
                long version = model.version(key) + (i == kinds.size() - 1 ? offset : 0);
                long expected = Math.max(0, version);
                steps.add(
                        switch (kinds.get(i)) {
                            case SWAP, PUT ->
                                    new CasStep.Swap(key, expected, value, ExpiryChange.KEEP);
                            case DELETE, DELETE_RANGE -> new CasStep.Delete(key, expected);
                            case CHECK -> new CasStep.Check(key, expected);
                        });
            }
            if (kinds.getFirst() == Kind.DELETE_RANGE) {
                return new Command.CasDeleteRange(
                        new KeyRange(steps.getFirst().key(), steps.getLast().key().next()));
            }
            if (kinds.equals(List.of(Kind.PUT))) {
                return new Command.CasPut(steps.getFirst().key(), value, ExpiryChange.KEEP);
            }
            return steps.size() > 1 ? new Command.CasBatch(steps) : single(steps.getFirst());
        }

        private static Command single(CasStep step) {
            return switch (step) {
                case CasStep.Increment _ -> throw new AssertionError("not modelled: " + step);
                case CasStep.Remove _ -> throw new AssertionError("not generated: " + step);
                case CasStep.Swap(var key, var expected, var value, var _) ->
                        new Command.CompareAndSwap(key, expected, value, ExpiryChange.KEEP);
                case CasStep.Delete(var key, var expected) ->
                        new Command.CompareAndDelete(key, expected);
                case CasStep.Put put -> new Command.CasBatch(List.of(put));
                case CasStep.Check check -> new Command.CasBatch(List.of(check));
            };
        }
    }

    /** Appends log entries and computes their expected results from the models. */
    private static final class Leader {
        private final ModelStore model = new ModelStore();
        private final ModelSessions requests = new ModelSessions();
        private final Map<ClientRequestId, Command> sent = new HashMap<>();
        private final Map<Bytes, Long> highest = new HashMap<>();
        private final TwoReplicas replicas;
        private long clock = SESSIONS * SESSION_MILLIS;
        private int values;

        Leader(TwoReplicas replicas) {
            this.replicas = replicas;
        }

        void take(Step step) {
            switch (step) {
                case Plain(var draft) -> plain(command(draft));
                case Idempotent idempotent -> idempotent(idempotent);
                case Resolve(var session, var sequence) -> {
                    ClientRequestId id = id(session, sequence, 0);
                    long now = clock;
                    replicas.append(
                            (batch, index) -> batch.beginEntry(index).resolve(id, now),
                            requests.resolve(id, now));
                }
                case ExpireIdle(var since) -> {
                    long before = clock - since;
                    requests.expireIdle(before);
                    replicas.append(
                            (batch, index) -> {
                                batch.beginEntry(index)
                                        .execute(new RaftCommand.ExpireSessions(before));
                                return "";
                            },
                            "");
                }
                case CatchUp(var replica, var batchEntries) ->
                        replicas.catchUp(replica, batchEntries);
                case Flush(var replica) -> replicas.flush(replica);
                case Restart(var replica) -> replicas.restart(replica);
                case Crash(var replica) -> replicas.crash(replica);
                case Install(var from) -> replicas.install(from);
            }
        }

        private Command command(Draft draft) {
            return draft.command(model, Bytes.utf8("value " + values++));
        }

        private void plain(Command command) {
            CommandResult outcome = execute(command);
            replicas.append((batch, index) -> batch.beginEntry(index).apply(command), outcome);
        }

        private void idempotent(Idempotent step) {
            clock += step.tick();
            long now = clock;
            ClientRequestId id = id(step.session(), step.sequence(), step.below());
            Command command =
                    sent.computeIfAbsent(
                            id(step.session(), step.sequence(), 0), first -> command(step.draft()));
            DedupResult outcome = requests.apply(id, now, command, () -> execute(command));
            replicas.append(
                    (batch, index) -> batch.beginEntry(index).apply(id, now, command), outcome);
        }

        private static ClientRequestId id(int session, int sequence, int below) {
            return new ClientRequestId(
                    session,
                    SESSION_MILLIS * session,
                    sequence,
                    Math.max(0, sequence - below),
                    ClientRequestId.NO_OWNER);
        }

        private CommandResult execute(Command command) {
            CommandResult outcome = model.apply(command);
            switch (command) {
                case Command.CompareAndSwap(var key, var _, var _, var _)
                        when outcome instanceof CommandResult.Swapped(long version) ->
                        assertIncreases(key, version);
                case Command.CasPut(var key, var _, var _)
                        when outcome instanceof CommandResult.Swapped(long version) ->
                        assertIncreases(key, version);
                case Command.CasBatch(var steps)
                        when outcome instanceof CommandResult.BatchSwapped(var versions) -> {
                    for (int i = 0; i < steps.size(); i++) {
                        if (steps.get(i) instanceof CasStep.Swap(var key, var _, var _, var _)) {
                            assertIncreases(key, versions.get(i));
                        }
                    }
                }
                default -> {}
            }
            return outcome;
        }

        /**
         * Checks the model's result. The replicas must return the same result, so this covers them
         * too.
         */
        private void assertIncreases(Bytes key, long version) {
            assertThat(version)
                    .as("version of " + key)
                    .isGreaterThan(highest.getOrDefault(key, 0L));
            highest.put(key, version);
        }

        List<CasEntry> contents() {
            return model.versioned.entrySet().stream()
                    .map(entry ->
                            new CasEntry(
                                    entry.getKey(),
                                    entry.getValue().version(),
                                    entry.getValue().value(),
                                    null))
                    .toList();
        }
    }

    @Property(tries = 40)
    void invariantsHoldAcrossCrashesAndSnapshots(@ForAll("steps") List<Step> steps)
            throws IOException {
        try (TwoReplicas replicas = new TwoReplicas(MemoryDirectories.create("flaredb-rules"))) {
            Leader leader = new Leader(replicas);
            steps.forEach(leader::take);
            replicas.check(leader::contents);
        }
    }

    @Provide
    Arbitrary<List<Step>> steps() {
        Arbitrary<Integer> replica = Arbitraries.integers().between(0, 1);
        Arbitrary<Integer> session = Arbitraries.integers().between(1, SESSIONS);
        // A small range causes duplicates. It spans two result blocks.
        Arbitrary<Integer> sequence = Arbitraries.integers().between(14, 18);
        Arbitrary<Integer> few = Arbitraries.integers().between(0, 4);
        Arbitrary<Draft> drafts =
                Combinators.combine(
                                Arbitraries.integers().between(0, 2),
                                Arbitraries.of(Kind.class).list().ofMinSize(1).ofMaxSize(3),
                                Arbitraries.of(0L, 0L, 0L, 0L, 1L, -1L))
                        .as(Draft::new);
        return Arbitraries.<Step>frequencyOf(
                        Tuple.of(8, drafts.map(Plain::new)),
                        Tuple.of(
                                16,
                                Combinators.combine(
                                                session,
                                                sequence,
                                                few,
                                                Arbitraries.integers().between(-1, 3),
                                                drafts)
                                        .as(Idempotent::new)),
                        Tuple.of(2, Combinators.combine(session, sequence).as(Resolve::new)),
                        Tuple.of(1, few.map(ExpireIdle::new)),
                        Tuple.of(
                                4,
                                Combinators.combine(replica, Arbitraries.integers().between(1, 4))
                                        .as(CatchUp::new)),
                        Tuple.of(1, replica.map(Flush::new)),
                        Tuple.of(1, replica.map(Restart::new)),
                        Tuple.of(2, replica.map(Crash::new)),
                        Tuple.of(1, replica.map(Install::new)))
                .list()
                .ofMinSize(1)
                .ofMaxSize(40);
    }
}
