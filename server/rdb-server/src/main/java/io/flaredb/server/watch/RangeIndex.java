package io.flaredb.server.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * An interval tree that finds the values whose key range contains a key, in logarithmic time per
 * matching range. It is a treap in which each node knows the highest end of its subtree. Not
 * thread-safe.
 *
 * @param <V> the values; one range may have many
 */
public final class RangeIndex<V> {
    private static final class Node<V> {
        final Bytes start;
        final Bytes end;
        final Set<V> values = new LinkedHashSet<>(2);
        final int priority = ThreadLocalRandom.current().nextInt();
        Bytes maxEnd;
        @Nullable Node<V> left;
        @Nullable Node<V> right;

        Node(KeyRange range) {
            start = range.startInclusive();
            end = KeyRangeSet.endOf(range);
            maxEnd = end;
        }

        /** Returns a negative number if {@code range} belongs to the left of this node. */
        int sideOf(KeyRange range) {
            int order = range.startInclusive().compareTo(start);
            return order != 0 ? order : KeyRangeSet.endOf(range).compareTo(end);
        }

        Node<V> withChildren(@Nullable Node<V> newLeft, @Nullable Node<V> newRight) {
            left = newLeft;
            right = newRight;
            maxEnd = higherEnd(higherEnd(end, newLeft), newRight);
            return this;
        }

        private static Bytes higherEnd(Bytes end, @Nullable Node<?> child) {
            return child != null && child.maxEnd.compareTo(end) > 0 ? child.maxEnd : end;
        }
    }

    private @Nullable Node<V> root;

    public void add(KeyRange range, V value) {
        root = add(root, range, value);
    }

    private Node<V> add(@Nullable Node<V> subtree, KeyRange range, V value) {
        Node<V> node = subtree == null ? new Node<>(range) : subtree;
        int side = node.sideOf(range);
        if (side == 0) {
            node.values.add(value);
            return node;
        }
        if (side < 0) {
            Node<V> child = add(node.left, range, value);
            return child.priority > node.priority
                    ? child.withChildren(child.left, node.withChildren(child.right, node.right))
                    : node.withChildren(child, node.right);
        }
        Node<V> child = add(node.right, range, value);
        return child.priority > node.priority
                ? child.withChildren(node.withChildren(node.left, child.left), child.right)
                : node.withChildren(node.left, child);
    }

    public void remove(KeyRange range, V value) {
        root = remove(root, range, value);
    }

    private @Nullable Node<V> remove(@Nullable Node<V> node, KeyRange range, V value) {
        if (node == null) {
            return null;
        }
        int side = node.sideOf(range);
        if (side == 0) {
            node.values.remove(value);
            return node.values.isEmpty() ? merge(node.left, node.right) : node;
        }
        return side < 0
                ? node.withChildren(remove(node.left, range, value), node.right)
                : node.withChildren(node.left, remove(node.right, range, value));
    }

    private @Nullable Node<V> merge(@Nullable Node<V> low, @Nullable Node<V> high) {
        if (low == null || high == null) {
            return low == null ? high : low;
        }
        return low.priority > high.priority
                ? low.withChildren(low.left, merge(low.right, high))
                : high.withChildren(merge(low, high.left), high.right);
    }

    /** Visits the values whose range contains a key. The action must not change the index. */
    public void forEachContaining(Bytes key, Consumer<V> action) {
        visit(root, key, action);
    }

    private void visit(@Nullable Node<V> node, Bytes key, Consumer<V> action) {
        if (node == null || key.compareTo(node.maxEnd) >= 0) {
            return;
        }
        visit(node.left, key, action);
        if (key.compareTo(node.start) >= 0) {
            if (key.compareTo(node.end) < 0) {
                node.values.forEach(action);
            }
            visit(node.right, key, action);
        }
    }
}
