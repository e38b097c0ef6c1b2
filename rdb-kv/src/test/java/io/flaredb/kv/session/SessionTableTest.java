package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.CommandResult;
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

/** Random numbered writes of one region, against {@link ModelSessionTable}. */
class SessionTableTest {
    private static final RegionId REGION = StateMachineFixture.REGION;

    /** So large that some 130 are too many for a table. */
    private static final byte[] LARGE =
            ResultCodec.encode(new CommandResult.BatchSwapped(Collections.nCopies(32_768, 1L)));

    @Test
    void decidesRemembersAndStoresWhatPlainMapsDo() {
        long seed = System.nanoTime();
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        for (int round = 0; round < 20; round++) {
            new Round(random, "seed " + seed + ", round " + round).run();
        }
    }

    @Test
    void remembersMoreInABlockThatWasEmpty() {
        SessionState session = new SessionState(new SessionId(1, 1), 1, 0, 0);
        session.remember(3, ResultCodec.fenced());
        assertThat(session.outcome(3)).isNotNull();
        session.raiseLowest(4);
        session.remember(5, ResultCodec.fenced());
        List<Long> remembered = new ArrayList<>();
        session.forEach((outcome, sequence) -> remembered.add(sequence));
        assertThat(remembered).containsExactly(5L);
    }

    private static final class Round {
        private final Random random;
        private final String name;
        private final SessionTable table = new SessionTable(0, 0, List.of());
        private final ModelSessionTable plain = new ModelSessionTable();
        private final Map<Bytes, byte[]> stored = new HashMap<>();
        private final Client[] clients;
        private final int inFlight;
        private final boolean large;
        private SessionDelta changes = new SessionDelta(REGION, table);
        private long place;

        /** Sends writes in order, but for some that are late or come again. */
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
            while (place < 3_000) {
                client = random.nextInt(4) == 0 ? random.nextInt(clients.length) : client;
                write(client);
                if (random.nextInt(200) == 0) {
                    long before = place + 1 - random.nextInt(10); // now and then all are idle
                    table.expireIdle(before, changes);
                    plain.forgetIdle(before);
                }
                if (random.nextInt(30) == 0) {
                    endBatch();
                }
            }
            endBatch();
            assertThat(storedOutcomes()).as(name).isEqualTo(plain.outcomes());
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
            table.tick(++place);
            plain.tick(place);
            DedupResult known = table.find(id);
            assertThat(known).as(name).isEqualTo(plain.find(id));
            if (known == null) {
                byte[] outcome = outcome();
                table.remember(id, place, outcome, changes);
                plain.remember(id, place, outcome);
            } else {
                table.touch(id, place, changes);
                plain.touch(id, place);
            }
            if (known instanceof DedupResult.Expired && random.nextInt(5) == 0) {
                client.start = place;
                client.next = 1;
            }
        }

        private byte[] outcome() {
            return switch (random.nextInt(10)) {
                case 0 -> ResultCodec.fenced();
                case 1, 2, 3, 4 -> ResultCodec.encode(new CommandResult.Swapped(place));
                default -> large ? LARGE : ResultCodec.encode(new CommandResult.Written());
            };
        }

        private void endBatch() {
            table.noteIdle();

            for (Mutation change : changes.toWriteSet().mutations()) {
                stored.put(change.key(), change.stored());
            }
            changes = new SessionDelta(REGION, table);
            assertThat(table.retainedFromMillis()).as(name).isEqualTo(plain.rememberedFrom());
            assertThat(known()).as(name).isEqualTo(plain.known());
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
                                session.lastPlace(),
                                session.bytes(),
                                outcomes));
            }
            return known;
        }

        /** What a restart would find of the sessions that are known. */
        private Map<SessionId, Map<Long, Bytes>> storedOutcomes() {
            Map<SessionId, Map<Long, Bytes>> found = new HashMap<>();
            for (SessionState session : table.sessions()) {
                Map<Long, Bytes> outcomes = new TreeMap<>();
                for (int at = 0; at < ResultBlock.PLACES; at++) {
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
