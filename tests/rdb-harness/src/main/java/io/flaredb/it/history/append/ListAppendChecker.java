package io.flaredb.it.history.append;

import static java.util.Objects.requireNonNull;

import io.flaredb.it.history.append.ListOperation.Append;
import io.flaredb.it.history.append.ListOperation.Read;
import io.flaredb.it.history.append.ListTransaction.Status;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;

/**
 * Checks a history of list appends for strict serializability, by the method of Elle (Kingsbury and
 * Alvaro, VLDB 2020).
 *
 * <p>The longest read of a key gives the order of its writes. That order yields the write-write
 * (ww), write-read (wr) and read-write (rw) dependencies, which must form no cycle, even together
 * with the orders of real time and of timestamps. An append that is never read cannot be ordered,
 * so a history should end with a read of every key.
 */
public final class ListAppendChecker {
    private static final int MAX_ANOMALIES = 100;

    private record Observation(ListTransaction reader, int[] elements) {}

    private final Map<Append, ListTransaction> writers = new HashMap<>();
    private final Set<Append> observed = new HashSet<>();
    private final Map<String, List<Observation>> readsByKey = new TreeMap<>();
    private final List<ListTransaction> committed = new ArrayList<>();
    private final List<Anomaly> anomalies = new ArrayList<>();

    private ListAppendChecker() {}

    /** Returns the first anomalies of a history, with at most one cycle. */
    public static List<Anomaly> check(Collection<ListTransaction> history) {
        ListAppendChecker checker = new ListAppendChecker();
        history.forEach(checker::index);
        checker.collectReads();
        checker.committed.forEach(checker::checkOwnWrites);
        checker.committed.forEach(checker::checkAppendsSurvive);
        checker.readsByKey.forEach(checker::checkReads);
        if (checker.anomalies.isEmpty()) { // otherwise the order of writes is undefined
            checker.checkCycles();
        }
        return checker.anomalies;
    }

    private void index(ListTransaction transaction) {
        for (Append append : transaction.operations(Append.class)) {
            if (writers.put(append, transaction) != null) {
                throw new IllegalArgumentException(
                        append + " occurs twice; elements must be unique");
            }
        }
        if (transaction.status() == Status.COMMITTED) {
            committed.add(transaction);
        }
    }

    /** A transaction with an unknown outcome has committed if a committed one read its append. */
    private void collectReads() {
        Set<ListTransaction> inferred = new HashSet<>();
        for (int i = 0; i < committed.size(); i++) { // the list grows
            ListTransaction reader = committed.get(i);
            for (Read read : reader.operations(Read.class)) {
                readsByKey
                        .computeIfAbsent(read.key(), _ -> new ArrayList<>())
                        .add(new Observation(reader, read.elements()));
                for (int element : read.elements()) {
                    Append append = new Append(read.key(), element);
                    if (!observed.add(append)) {
                        continue;
                    }
                    ListTransaction writer = writers.get(append);
                    if (writer == null) {
                        report(Anomaly.Type.GARBAGE_READ, "element " + element + " in " + reader);
                    } else if (writer.status() == Status.ABORTED) {
                        report(Anomaly.Type.ABORTED_READ, reader + " read from " + writer);
                    } else if (writer.status() == Status.UNKNOWN && inferred.add(writer)) {
                        committed.add(writer);
                    }
                }
            }
        }
    }

    private void checkOwnWrites(ListTransaction transaction) {
        List<ListOperation> operations = transaction.operations();
        for (int i = 0; i < operations.size(); i++) {
            if (operations.get(i) instanceof Read(String key, int[] elements)) {
                int[] seen =
                        Arrays.stream(elements)
                                .dropWhile(element ->
                                        writers.get(new Append(key, element)) != transaction)
                                .toArray();
                if (!Arrays.equals(seen, appended(operations.subList(0, i), key))) {
                    report(Anomaly.Type.OWN_WRITES, key + " in " + transaction);
                }
            }
        }
    }

    private void checkAppendsSurvive(ListTransaction writer) {
        for (Append append : writer.operations(Append.class)) {
            if (writer.status() == Status.COMMITTED && !observed.contains(append)) {
                readsByKey.getOrDefault(append.key(), List.of()).stream()
                        .map(Observation::reader)
                        .filter(reader -> reader.startNanos() > writer.endNanos())
                        .findFirst()
                        .ifPresent(reader ->
                                report(
                                        Anomaly.Type.LOST_APPEND,
                                        append + " of " + writer + " is not in " + reader));
            }
        }
    }

    private void checkReads(String key, List<Observation> reads) {
        Observation longest = longest(reads);
        int[] order = longest.elements();
        if (Arrays.stream(order).distinct().count() < order.length) {
            report(Anomaly.Type.DUPLICATE, key + " in " + longest.reader());
        }
        for (Observation read : reads) {
            int size = read.elements().length;
            if (!Arrays.equals(read.elements(), 0, size, order, 0, size)) {
                report(
                        Anomaly.Type.INCOMPATIBLE_ORDER,
                        key + " in " + read.reader() + " and " + longest.reader());
                continue;
            }
            ListTransaction writer =
                    size == 0 ? null : writers.get(new Append(key, order[size - 1]));
            if (writer != null && writer != read.reader()) {
                int[] all = appended(writer.operations(), key);
                if (!Arrays.equals(
                        all, 0, all.length, order, Math.max(0, size - all.length), size)) {
                    report(Anomaly.Type.INTERMEDIATE_READ, read.reader() + " read from " + writer);
                }
            }
        }
    }

    private void checkCycles() {
        DependencyGraph graph = new DependencyGraph(committed);
        readsByKey.forEach((key, reads) -> addDependencies(graph, key, reads));
        committed.forEach(writer -> orderUnreadAppends(graph, writer));
        if (reportCycle(graph, Anomaly.Type.DEPENDENCY_CYCLE)) {
            return;
        }
        graph.addOrder(
                each -> OptionalLong.of(each.startNanos()),
                each ->
                        each.status() == Status.COMMITTED
                                ? OptionalLong.of(each.endNanos())
                                : OptionalLong.empty(),
                "real time");
        if (reportCycle(graph, Anomaly.Type.REAL_TIME_CYCLE)) {
            return;
        }
        graph.addOrder(ListTransaction::timestamp, ListTransaction::timestamp, "timestamp");
        reportCycle(graph, Anomaly.Type.TIMESTAMP_CYCLE);
    }

    private void addDependencies(DependencyGraph graph, String key, List<Observation> reads) {
        List<ListTransaction> order =
                Arrays.stream(longest(reads).elements())
                        .mapToObj(element -> requireNonNull(writers.get(new Append(key, element))))
                        .toList();
        for (int i = 1; i < order.size(); i++) {
            graph.addEdge(order.get(i - 1), order.get(i), "ww " + key);
        }
        String writeRead = "wr " + key;
        String readWrite = "rw " + key;
        for (Observation read : reads) {
            int size = read.elements().length;
            if (size > 0) {
                graph.addEdge(order.get(size - 1), read.reader(), writeRead);
            }
            if (size < order.size()) {
                graph.addEdge(read.reader(), order.get(size), readWrite);
            }
        }
    }

    /**
     * A committed append that is in no list follows every read of its key. This exposes a partly
     * applied transaction whose outcome is unknown.
     */
    private void orderUnreadAppends(DependencyGraph graph, ListTransaction writer) {
        for (Append append : writer.operations(Append.class)) {
            if (!observed.contains(append)) {
                for (Observation read : readsByKey.getOrDefault(append.key(), List.of())) {
                    graph.addEdge(read.reader(), writer, "rw " + append.key());
                }
            }
        }
    }

    private boolean reportCycle(DependencyGraph graph, Anomaly.Type type) {
        Optional<String> cycle = graph.findCycle();
        cycle.ifPresent(evidence -> report(type, evidence));
        return cycle.isPresent();
    }

    private void report(Anomaly.Type type, String evidence) {
        if (anomalies.size() < MAX_ANOMALIES) {
            anomalies.add(new Anomaly(type, evidence));
        }
    }

    private static Observation longest(List<Observation> reads) {
        return Collections.max(reads, Comparator.comparingInt(read -> read.elements().length));
    }

    private static int[] appended(List<ListOperation> operations, String key) {
        return operations.stream()
                .filter(operation -> operation instanceof Append && operation.key().equals(key))
                .mapToInt(operation -> ((Append) operation).element())
                .toArray();
    }
}
