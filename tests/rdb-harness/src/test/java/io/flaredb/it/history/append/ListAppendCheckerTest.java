package io.flaredb.it.history.append;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.append.ListOperation.Append;
import io.flaredb.it.history.append.ListOperation.Read;
import io.flaredb.it.history.append.ListTransaction.Status;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class ListAppendCheckerTest {
    private final List<ListTransaction> history = new ArrayList<>();

    @Test
    void catchesWriteSkew() {
        concurrent(new Read("x"), new Append("y", 1));
        concurrent(new Read("y"), new Append("x", 2));
        later(new Read("x", 2), new Read("y", 1));
        assertThat(evidenceOf(Anomaly.Type.DEPENDENCY_CYCLE))
                .contains("T0", "--rw x-->", "T1", "--rw y-->")
                .doesNotContain("T2");
    }

    @Test
    void catchesALostUpdate() {
        concurrent(new Read("x"), new Append("x", 1));
        concurrent(new Read("x"), new Append("x", 2));
        later(new Read("x", 2));
        assertThat(evidenceOf(Anomaly.Type.LOST_APPEND)).startsWith("append x 1 of T0");
    }

    @Test
    void catchesALostUpdateThatWasVisible() {
        concurrent(new Append("x", 1));
        concurrent(new Append("x", 2));
        concurrent(new Read("x", 1));
        later(new Read("x", 2));
        assertThat(evidenceOf(Anomaly.Type.INCOMPATIBLE_ORDER)).contains("T2", "T3");
    }

    @Test
    void catchesADirtyRead() {
        add(Status.ABORTED, 0, OptionalLong.empty(), new Append("x", 1));
        concurrent(new Read("x", 1));
        assertThat(evidenceOf(Anomaly.Type.ABORTED_READ)).startsWith("T1");
    }

    @Test
    void catchesADirtyWrite() {
        concurrent(new Append("x", 1), new Append("y", 2));
        concurrent(new Append("x", 3), new Append("y", 4));
        later(new Read("x", 1, 3), new Read("y", 4, 2));
        assertThat(evidenceOf(Anomaly.Type.DEPENDENCY_CYCLE)).contains("ww x", "ww y");
    }

    @Test
    void catchesAnIntermediateRead() {
        concurrent(new Append("x", 1), new Append("x", 2));
        concurrent(new Read("x", 1));
        assertThat(evidenceOf(Anomaly.Type.INTERMEDIATE_READ)).startsWith("T1");
    }

    @Test
    void catchesAFracturedRead() {
        concurrent(new Append("x", 1), new Append("y", 2));
        concurrent(new Read("x", 1), new Read("y"));
        later(new Read("y", 2));
        assertThat(evidenceOf(Anomaly.Type.DEPENDENCY_CYCLE)).contains("wr x", "rw y");
    }

    @Test
    void catchesAPhantom() {
        // Both transactions scan an empty range, and then create a key in it.
        concurrent(new Read("a"), new Read("b"), new Append("a", 1));
        concurrent(new Read("a"), new Read("b"), new Append("b", 2));
        assertThat(evidenceOf(Anomaly.Type.DEPENDENCY_CYCLE)).contains("rw a", "rw b");
    }

    @Test
    void catchesAStaleRead() {
        concurrent(new Append("x", 1));
        later(new Append("unrelated", 2));
        later(new Read("x"));
        later(new Read("x", 1));
        assertThat(evidenceOf(Anomaly.Type.REAL_TIME_CYCLE)).contains("real time", "rw x");
    }

    @Test
    void catchesADuplicate() {
        concurrent(new Append("x", 1));
        later(new Read("x", 1, 1));
        assertThat(evidenceOf(Anomaly.Type.DUPLICATE)).contains("T1");
    }

    @Test
    void catchesAnElementOfAnotherKey() {
        concurrent(new Append("x", 1));
        later(new Read("y", 1));
        assertThat(evidenceOf(Anomaly.Type.GARBAGE_READ)).contains("T1");
    }

    @Test
    void catchesATransactionThatMissesItsOwnWrite() {
        concurrent(new Append("x", 1), new Read("x"));
        assertThat(evidenceOf(Anomaly.Type.OWN_WRITES)).contains("T0");
    }

    @Test
    void catchesTimestampsThatContradictAnIndirectDependency() {
        add(Status.COMMITTED, 0, OptionalLong.of(8), new Append("x", 1));
        concurrent(new Read("x", 1), new Append("y", 2));
        add(Status.COMMITTED, 0, OptionalLong.of(7), new Read("y", 2));
        assertThat(evidenceOf(Anomaly.Type.TIMESTAMP_CYCLE))
                .contains("wr x", "wr y", "--timestamp-->");
    }

    @Test
    void catchesAPartlyAppliedTransactionWithAnUnknownOutcome() {
        add(Status.UNKNOWN, 0, OptionalLong.empty(), new Append("x", 1), new Append("y", 2));
        later(new Read("x", 1));
        later(new Read("y"));
        assertThat(evidenceOf(Anomaly.Type.REAL_TIME_CYCLE)).contains("wr x", "rw y");
    }

    @Test
    void acceptsAnUnknownOutcomeThatTakesEffectLateOrNever() {
        add(Status.UNKNOWN, 0, OptionalLong.empty(), new Append("x", 1));
        add(Status.UNKNOWN, 0, OptionalLong.empty(), new Append("x", 2));
        later(new Read("x"));
        later(new Read("x", 1));
        assertThat(ListAppendChecker.check(history)).isEmpty();
    }

    @Test
    void acceptsValidRandomHistories() {
        for (int seed = 0; seed < 30; seed++) {
            assertThat(ListAppendChecker.check(validHistory(seed, 200)))
                    .as("seed %d", seed)
                    .isEmpty();
        }
    }

    @Test
    @Tag("full")
    void findsOneStaleReadAmong100000Transactions() {
        concurrent(new Append("x", 0), new Read("x", 0));
        history.addAll(validHistory(1, 100_000));
        assertThat(ListAppendChecker.check(history)).isEmpty();
        later(new Read("x"));
        assertThat(evidenceOf(Anomaly.Type.REAL_TIME_CYCLE)).contains("rw x");
    }

    /** Executes transactions serially, and reports them with overlapping intervals. */
    private static List<ListTransaction> validHistory(long seed, int size) {
        Random random = new Random(seed);
        Map<String, int[]> state = new HashMap<>();
        List<ListTransaction> result = new ArrayList<>();
        int elements = 0;
        for (int time = 0; time < size; time++) {
            Map<String, int[]> writes = new HashMap<>();
            List<ListOperation> operations = new ArrayList<>();
            for (int remaining = random.nextInt(1, 10); remaining > 0; remaining--) {
                String key = "k" + (time / 15 + random.nextInt(6));
                int[] list = writes.getOrDefault(key, state.getOrDefault(key, new int[0]));
                if (random.nextInt(3) == 0) {
                    elements++;
                    writes.put(
                            key,
                            IntStream.concat(Arrays.stream(list), IntStream.of(elements))
                                    .toArray());
                    operations.add(new Append(key, elements));
                } else {
                    operations.add(new Read(key, list.clone()));
                }
            }
            boolean applied = random.nextInt(10) > 0;
            if (applied) {
                state.putAll(writes);
            }
            Status actual = applied ? Status.COMMITTED : Status.ABORTED;
            Status status = random.nextInt(10) == 0 ? Status.UNKNOWN : actual;
            OptionalLong timestamp =
                    status == Status.COMMITTED && random.nextBoolean()
                            ? OptionalLong.of(time)
                            : OptionalLong.empty();
            result.add(
                    new ListTransaction(
                            "T" + time,
                            status,
                            time - random.nextLong(8),
                            time + random.nextLong(8),
                            timestamp,
                            operations));
        }
        Collections.shuffle(result, random);
        return result;
    }

    private void concurrent(ListOperation... operations) {
        add(Status.COMMITTED, 0, OptionalLong.empty(), operations);
    }

    private void later(ListOperation... operations) {
        add(Status.COMMITTED, history.size() * 10L, OptionalLong.empty(), operations);
    }

    private void add(
            Status status, long start, OptionalLong timestamp, ListOperation... operations) {
        history.add(
                new ListTransaction(
                        "T" + history.size(),
                        status,
                        start,
                        start + 1,
                        timestamp,
                        List.of(operations)));
    }

    private String evidenceOf(Anomaly.Type type) {
        List<Anomaly> anomalies = ListAppendChecker.check(history);
        assertThat(anomalies).map(Anomaly::type).containsExactly(type);
        return anomalies.getFirst().evidence();
    }
}
