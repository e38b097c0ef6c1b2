package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.RegionId;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Compares {@link SessionTable} with {@link ModelSessionTable} on random idempotent writes. */
class SessionTableTest extends StateMachineFixture {

    /** About 130 of these results exceed the table's size limit. */
    private static final byte[] LARGE =
            ResultCodec.encode(new CommandResult.BatchSwapped(Collections.nCopies(32_768, 1L)));

    @Test
    void matchesReferenceModel() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        for (int round = 0; round < 20; round++) {
            new Round(random, "seed " + seed + ", round " + round, new RegionId(1 + round)).run();
        }
    }

    @Test
    void addsResultToBlockThatWasEmptied() {
        SessionState session =
                new SessionState(
                        SessionTable.open(engine.replicas(), REGION).reader(),
                        new SessionId(1, 1, ClientRequestId.NO_OWNER));
        session.put(3, ResultCodec.fenced());
        assertThat(session.outcome(3)).isNotNull();
        session.raiseLowest(4);
        session.put(5, ResultCodec.fenced());
        List<Long> sequences = new ArrayList<>();
        SessionDump.forEachResult(session, (outcome, sequence) -> sequences.add(sequence));
        assertThat(sequences).containsExactly(5L);
    }

    private final class Round {
        private final Random random;
        private final String name;
        private final RegionId region;
        private SessionTable table;
        private final ModelSessionTable model = new ModelSessionTable();

        private final Client[] clients;
        private final int inFlight;
        private final boolean large;
        private SessionDelta changes;
        private long position;

        /** A client that sends writes in order, except for some delayed or duplicate ones. */
        private static final class Client {
            long start;
            long next = 1;
        }

        Round(Random random, String name, RegionId region) {
            this.region = region;
            table = SessionTable.open(engine.replicas(), region);
            changes = new SessionDelta(table);
            this.random = random;
            this.name = name;
            clients = new Client[1 + random.nextInt(3)];
            for (int i = 0; i < clients.length; i++) {
                clients[i] = new Client();
            }
            large = region.value() == 1; // only once, because it writes hundreds of megabytes

            inFlight = large ? 1_000 : 1 + random.nextInt(100);
        }

        void run() {
            int client = 0;
            while (position < (large ? 1_000 : 3_000)) {
                client = random.nextInt(4) == 0 ? random.nextInt(clients.length) : client;
                write(client);
                if (random.nextInt(200) == 0) {
                    long before =
                            position + 1 - random.nextInt(10); // sometimes expires every session
                    table.expireIdle(before, changes);
                    model.expireIdle(before);
                }
                if (random.nextInt(30) == 0) {
                    endBatch();
                }
            }
            endBatch();
            assertThat(storedOutcomes()).as(name).isEqualTo(model.outcomes());
        }

        private void write(int number) {
            Client client = clients[number];
            if (random.nextInt(1_000) == 0) {
                client.next += random.nextInt(2 * SessionTable.WINDOW);
            }
            boolean late = random.nextInt(10) == 0;
            long sequence =
                    late ? Math.max(1, client.next - random.nextInt(inFlight + 9)) : client.next++;
            long lowest = Math.max(0, sequence - inFlight + random.nextInt(2));
            ClientRequestId id =
                    new ClientRequestId(
                            number,
                            client.start,
                            sequence,
                            Math.min(lowest, sequence),
                            ClientRequestId.NO_OWNER);
            table.advanceClock(++position);
            model.advanceClock(position);
            DedupResult known = table.find(id);
            assertThat(known).as(name).isEqualTo(model.find(id));
            if (known == null) {
                byte[] outcome = outcome();
                table.record(id, position, outcome, changes);
                model.record(id, position, outcome);
            } else {
                table.touch(id, position, changes);
                model.touch(id, position);
            }
            if (known instanceof DedupResult.Expired && random.nextInt(5) == 0) {
                client.start = position;
                client.next = 1;
            }
        }

        private byte[] outcome() {
            return switch (random.nextInt(10)) {
                case 0 -> ResultCodec.fenced();
                case 1, 2, 3, 4 -> ResultCodec.encode(new CommandResult.Swapped(position));
                default -> large ? LARGE : ResultCodec.encode(new CommandResult.Written());
            };
        }

        private void endBatch() {
            engine.replicas().stageRegionState(changes.toWriteSet());
            table.committed();
            if (random.nextInt(4) == 0) {
                table.trim();
            } else if (random.nextInt(8) == 0) {
                table = SessionTable.open(engine.replicas(), region);
            }
            changes = new SessionDelta(table);
            assertThat(table.floors().highest()).as(name).isEqualTo(model.retainedFrom());
            assertThat(known()).as(name).isEqualTo(model.known());
        }

        private List<ModelSessionTable.Known> known() {
            List<ModelSessionTable.Known> known = new ArrayList<>();
            for (SessionState session : table.sessions().toList()) {
                Map<Long, Bytes> outcomes = new TreeMap<>();
                SessionDump.forEachResult(
                        session, (outcome, at) -> outcomes.put(at, Bytes.wrap(outcome)));
                known.add(
                        new ModelSessionTable.Known(
                                session.id(),
                                session.lowest(),
                                session.lastPosition(),
                                session.bytes(),
                                outcomes));
            }
            return known;
        }

        /** Returns the results that a restart would load for the live sessions. */
        private Map<SessionId, Map<Long, Bytes>> storedOutcomes() {
            Map<SessionId, Map<Long, Bytes>> found = new HashMap<>();
            for (SessionState session :
                    SessionTable.open(engine.replicas(), region).sessions().toList()) {
                Map<Long, Bytes> outcomes = new TreeMap<>();
                SessionDump.forEachResult(
                        session, (outcome, at) -> outcomes.put(at, Bytes.wrap(outcome)));
                found.put(session.id(), outcomes);
            }
            return found;
        }
    }
}
