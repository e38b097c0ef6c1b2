package io.flaredb.pd.metadata;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * An immutable sorted map whose modified copies share all but O(log n) nodes with it. It is a treap
 * (Seidel and Aragon, 1996).
 */
final class PersistentTree<K extends Comparable<K>, V> {
    private record Node<K, V>(
            K key, V value, int priority, @Nullable Node<K, V> left, @Nullable Node<K, V> right) {
        Node<K, V> withLeft(@Nullable Node<K, V> child) {
            return new Node<>(key, value, priority, child, right);
        }

        Node<K, V> withRight(@Nullable Node<K, V> child) {
            return new Node<>(key, value, priority, left, child);
        }
    }

    private final @Nullable Node<K, V> root;

    PersistentTree() {
        this(null);
    }

    private PersistentTree(@Nullable Node<K, V> root) {
        this.root = root;
    }

    @Nullable V get(K key) {
        Node<K, V> floor = floor(key);
        return floor != null && floor.key.equals(key) ? floor.value : null;
    }

    /** Returns the value of the greatest key that is at most {@code key}. */
    @Nullable V floorValue(K key) {
        Node<K, V> floor = floor(key);
        return floor == null ? null : floor.value;
    }

    private @Nullable Node<K, V> floor(K key) {
        Node<K, V> floor = null;
        Node<K, V> node = root;
        while (node != null) {
            if (key.compareTo(node.key) < 0) {
                node = node.left;
            } else {
                floor = node;
                node = node.right;
            }
        }
        return floor;
    }

    PersistentTree<K, V> with(K key, V value) {
        return new PersistentTree<>(insert(root, key, value));
    }

    private Node<K, V> insert(@Nullable Node<K, V> node, K key, V value) {
        if (node == null) {
            return new Node<>(key, value, ThreadLocalRandom.current().nextInt(), null, null);
        }
        int order = key.compareTo(node.key);
        if (order == 0) {
            return new Node<>(key, value, node.priority, node.left, node.right);
        }
        if (order < 0) {
            Node<K, V> left = insert(node.left, key, value);
            return left.priority > node.priority
                    ? left.withRight(node.withLeft(left.right))
                    : node.withLeft(left);
        }
        Node<K, V> right = insert(node.right, key, value);
        return right.priority > node.priority
                ? right.withLeft(node.withRight(right.left))
                : node.withRight(right);
    }

    PersistentTree<K, V> without(K key) {
        return new PersistentTree<>(delete(root, key));
    }

    private @Nullable Node<K, V> delete(@Nullable Node<K, V> node, K key) {
        if (node == null) {
            return null;
        }
        int order = key.compareTo(node.key);
        if (order == 0) {
            return join(node.left, node.right);
        }
        return order < 0
                ? node.withLeft(delete(node.left, key))
                : node.withRight(delete(node.right, key));
    }

    private @Nullable Node<K, V> join(@Nullable Node<K, V> left, @Nullable Node<K, V> right) {
        if (left == null || right == null) {
            return left == null ? right : left;
        }
        return left.priority > right.priority
                ? left.withRight(join(left.right, right))
                : right.withLeft(join(left, right.left));
    }

    /** Iterates in key order over the entries whose key is at least {@code from}. */
    Iterator<Map.Entry<K, V>> entriesFrom(K from) {
        Deque<Node<K, V>> path = new ArrayDeque<>();
        Node<K, V> node = root;
        while (node != null) {
            if (from.compareTo(node.key) <= 0) {
                path.push(node);
                node = node.left;
            } else {
                node = node.right;
            }
        }
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return !path.isEmpty();
            }

            @Override
            public Map.Entry<K, V> next() {
                Node<K, V> next = path.pop();
                for (Node<K, V> later = next.right; later != null; later = later.left) {
                    path.push(later);
                }
                return Map.entry(next.key, next.value);
            }
        };
    }
}
