package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.mutation.Mutation;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Compares {@link SessionTable} with {@link ModelSessionTable} on random idempotent writes. */
class SessionTableTest {
    private static final RegionId REGION = StateMachineFixture.REGION;

    /** About 130 of these results exceed the table's size limit. */
    private static final byte[] LARGE =
            ResultCodec.encode(new CommandResult.BatchSwapped(Collections.nCopies(32_768, 1L)));

    @Test
    void matchesReferenceModel() {
        long seed = System.nanoTime();
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        for (int round = 0; round < 20; round++) {
            new Round(random, "seed " + seed + ", round " + round).run();
        }
    }

    @Test
    void addsResultToBlockThatWasEmptied() {
        SessionState session = new SessionState(new SessionId(1, 1), 1, 0, 0);
        session.put(3, ResultCodec.fenced());
        assertThat(session.outcome(3)).isNotNull();
        session.raiseLowest(4);
        session.put(5, ResultCodec.fenced());
        List<Long> sequences = new ArrayList<>();
        session.forEach((outcome, sequence) -> sequences.add(sequence));
        assertThat(sequences).containsExactly(5L);
    }

    private static final class Round {
        private final Random random;
        private final String name;
        private final SessionTable table =
                new SessionTable(0, new SessionFloors(0, Map.of()), List.of());
        private final ModelSessionTable model = new ModelSessionTable();
        private final Map<Bytes, byte[]> stored = new HashMap<>();
        private final Client[] clients;
        private final int inFlight;
        private final boolean large;
        private SessionDelta changes = new SessionDelta(REGION, table);
        private long position;

        /** A client that sends writes in order, except for some delayed or duplicate ones. */
        private static final class Client {
            long start;
            long next = 1;
        }

        Round(Random random, String name) {
            this.random = random;
            this.name = name;
            clients = new Client[1 + random.nextInt(3)];
            for (int i = 0; i < clients.length; i++) {
                clients[i] = new Client();
            }
            large = random.nextBoolean();
            inFlight = 1 + random.nextInt(large ? 1_000 : 100);
        }

        void run() {
            int client = 0;
            while (position < 3_000) {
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
                    new ClientRequestId(number, client.start, sequence, Math.min(lowest, sequence));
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
            table.publishIdleTime();

            for (Mutation change : changes.toWriteSet().mutations()) {
                stored.put(change.key(), change.stored());
            }
            changes = new SessionDelta(REGION, table);
            assertThat(table.retainedFromMillis()).as(name).isEqualTo(model.retainedFrom());
            assertThat(known()).as(name).isEqualTo(model.known());
        }

        private List<ModelSessionTable.Known> known() {
            List<ModelSessionTable.Known> known = new ArrayList<>();
            for (SessionState session : table.sessions()) {
                Map<Long, Bytes> outcomes = new TreeMap<>();
                session.forEach((outcome, at) -> outcomes.put(at, Bytes.wrap(outcome)));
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
            for (SessionState session : table.sessions()) {
                Map<Long, Bytes> outcomes = new TreeMap<>();
                for (int at = 0; at < ResultBlock.SLOTS; at++) {
                    byte[] block =
                            stored.get(Bytes.wrap(SessionKeys.block(REGION, session.id(), at)));
                    if (block != null) {
                        ResultBlock.decode(
                                at,
                                ByteBuffer.wrap(block),
                                (outcome, sequence) -> outcomes.put(sequence, Bytes.wrap(outcome)));
                    }
                }
                outcomes.keySet().removeIf(sequence -> sequence < session.lowest());
                found.put(session.id(), outcomes);
            }
            return found;
        }
    }
}
