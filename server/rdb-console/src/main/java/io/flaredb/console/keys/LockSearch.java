package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.lease.LeaseId;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds locks and elections among the keys of a range, by the layout in docs/reference/formats.md.
 * Locks have no index, so one search reads a bounded number of keys and reports where to continue.
 */
public final class LockSearch {
    private static final int MAX_KEYS = 5_000;
    private static final int MAX_BYTES = 4 << 20;
    private static final int MAX_LOCKS = 50;
    private static final int MAX_LISTED_WAITERS = 10;
    private static final Pattern LOCK_VALUE = Pattern.compile("lock [0-9a-f-]{36} (.+)");
    private static final Pattern WAITER_KEY =
            Pattern.compile("(?s)(.+)\0waiter/[0-9a-f]{16}-[0-9a-f]{32}");

    /**
     * A holder or a waiter.
     *
     * @param label {@code PID@HOST} for a lock, or the start of a candidate's value
     */
    public record Participant(Bytes label, LeaseId lease, long version) {}

    /**
     * A lock with its first waiters in queue order. It has no holder between an expiry and the next
     * acquisition.
     */
    public record FoundLock(
            Bytes name, @Nullable Participant holder, List<Participant> waiters, int waiterCount) {}

    /**
     * The locks among {@code keysRead} keys, and the key at which to continue if the range has
     * more. A long queue may continue in the next result, under the same name.
     */
    public record Result(List<FoundLock> locks, int keysRead, @Nullable Bytes next) {}

    private final List<FoundLock> locks = new ArrayList<>();

    private LockSearch() {}

    public static Result run(ConsoleUser user, KeyRange range) {
        return run(user, range, MAX_KEYS);
    }

    static Result run(ConsoleUser user, KeyRange range, int maxKeys) {
        LockSearch search = new LockSearch();
        int keys = 0;
        long bytes = 0;
        for (VersionedEntry entry : new KeyBrowser(user, false).scan(range, maxKeys + 1, false)) {
            Bytes awaited = awaitedLock(entry);
            boolean full =
                    keys >= maxKeys
                            || bytes >= MAX_BYTES
                            || (search.locks.size() >= MAX_LOCKS && !search.endsWith(awaited));
            if (full) {
                return new Result(search.locks, keys, entry.key());
            }
            keys++;
            bytes += entry.key().size() + entry.value().size();
            entry.lease().ifPresent(lease -> search.add(entry, lease, awaited));
        }
        return new Result(search.locks, keys, null);
    }

    private void add(VersionedEntry entry, LeaseId lease, @Nullable Bytes awaited) {
        Bytes value = ValueExcerpt.preview(entry.value()).start();
        Matcher lockValue = LOCK_VALUE.matcher(latin1(value));
        boolean isLock = lockValue.matches();
        var participant =
                new Participant(
                        isLock ? value.slice(lockValue.start(1)) : value, lease, entry.version());
        if (awaited != null) {
            addWaiter(awaited, participant);
        } else if (lease.isOfLock()) {
            locks.add(new FoundLock(entry.key(), participant, List.of(), 0));
        }
    }

    private void addWaiter(Bytes name, Participant waiter) {
        FoundLock lock =
                endsWith(name) ? locks.removeLast() : new FoundLock(name, null, List.of(), 0);
        List<Participant> waiters =
                Stream.concat(lock.waiters().stream(), Stream.of(waiter))
                        .limit(MAX_LISTED_WAITERS)
                        .toList();
        locks.add(new FoundLock(name, lock.holder(), waiters, lock.waiterCount() + 1));
    }

    private boolean endsWith(@Nullable Bytes name) {
        return !locks.isEmpty() && Objects.equals(locks.getLast().name(), name);
    }

    /** Returns the name of the lock if the entry is a waiter, and otherwise null. */
    private static @Nullable Bytes awaitedLock(VersionedEntry entry) {
        if (entry.lease().isEmpty()) {
            return null;
        }
        Matcher waiter = WAITER_KEY.matcher(latin1(entry.key()));
        return waiter.matches() ? entry.key().slice(0, waiter.end(1)) : null;
    }

    private static String latin1(Bytes bytes) {
        return new String(bytes.unsafeArray(), StandardCharsets.ISO_8859_1);
    }
}
