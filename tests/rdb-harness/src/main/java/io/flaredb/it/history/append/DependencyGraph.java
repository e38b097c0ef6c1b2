package io.flaredb.it.history.append;

import static java.util.Objects.requireNonNull;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A directed graph in which an edge means that one transaction must precede another. It uses no
 * recursion, because paths are as long as the history.
 */
final class DependencyGraph {
    private record Edge(Node from, Node to, String reason) {}

    /** A transaction, or a point in time if {@code transaction} is null. */
    private static final class Node {
        final @Nullable ListTransaction transaction;
        final List<Edge> edges = new ArrayList<>(2);

        Node(@Nullable ListTransaction transaction) {
            this.transaction = transaction;
        }
    }

    private record Visit(Node node, Iterator<Edge> remaining) {}

    private final List<ListTransaction> transactions;
    private final IdentityHashMap<ListTransaction, Node> nodes = new IdentityHashMap<>();

    DependencyGraph(List<ListTransaction> transactions) {
        this.transactions = transactions;
    }

    void addEdge(ListTransaction from, ListTransaction to, String reason) {
        if (from != to) {
            link(node(from), node(to), reason);
        }
    }

    /**
     * Orders each transaction after all that end before its start. The edges lead through a chain
     * of points in time, so that their number is linear.
     */
    void addOrder(
            Function<ListTransaction, OptionalLong> start,
            Function<ListTransaction, OptionalLong> end,
            String reason) {
        NavigableMap<Long, Node> points = new TreeMap<>();
        for (ListTransaction transaction : transactions) {
            end.apply(transaction)
                    .ifPresent(time ->
                            link(
                                    node(transaction),
                                    points.computeIfAbsent(time, _ -> new Node(null)),
                                    reason));
        }
        BiConsumer<Long, Node> follow =
                (time, node) -> {
                    var earlier = points.lowerEntry(time);
                    if (earlier != null) {
                        link(earlier.getValue(), node, reason);
                    }
                };
        points.forEach(follow);
        for (ListTransaction transaction : transactions) {
            start.apply(transaction).ifPresent(time -> follow.accept(time, node(transaction)));
        }
    }

    /** Searches depth-first, and describes one cycle if there is any. */
    Optional<String> findCycle() {
        Set<Node> visited = new HashSet<>();
        Set<Node> onPath = new HashSet<>();
        Deque<Visit> path = new ArrayDeque<>();
        Node root = new Node(null);
        transactions.forEach(transaction -> link(root, node(transaction), ""));
        path.push(new Visit(root, root.edges.iterator()));
        while (!path.isEmpty()) {
            Iterator<Edge> remaining = path.getFirst().remaining();
            if (!remaining.hasNext()) {
                onPath.remove(path.pop().node());
                continue;
            }
            Node next = remaining.next().to();
            if (onPath.contains(next)) {
                return Optional.of(shortestCycleThrough(next));
            }
            if (visited.add(next)) {
                onPath.add(next);
                path.push(new Visit(next, next.edges.iterator()));
            }
        }
        return Optional.empty();
    }

    private static String shortestCycleThrough(Node start) {
        Map<Node, Edge> reachedBy = new HashMap<>();
        Deque<Node> queue = new ArrayDeque<>(List.of(start));
        while (!reachedBy.containsKey(start)) {
            for (Edge edge : queue.remove().edges) {
                if (reachedBy.putIfAbsent(edge.to(), edge) == null) {
                    if (edge.to().transaction == null) {
                        queue.addFirst(edge.to()); // a point in time adds no line
                    } else {
                        queue.addLast(edge.to());
                    }
                }
            }
        }
        Deque<String> lines = new ArrayDeque<>();
        Node node = start;
        do {
            Edge edge = requireNonNull(reachedBy.get(node));
            node = edge.from();
            if (node.transaction != null) {
                lines.push("\n  " + node.transaction + "\n    --" + edge.reason() + "-->");
            }
        } while (node != start);
        return String.join("", lines) + " the first";
    }

    private Node node(ListTransaction transaction) {
        return nodes.computeIfAbsent(transaction, Node::new);
    }

    private static void link(Node from, Node to, String reason) {
        from.edges.add(new Edge(from, to, reason));
    }
}
