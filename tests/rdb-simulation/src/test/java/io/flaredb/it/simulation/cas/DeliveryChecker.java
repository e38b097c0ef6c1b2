package io.flaredb.it.simulation.cas;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.it.simulation.cas.KeyHistory.Change;
import io.flaredb.it.simulation.cas.KeyHistory.Kind;
import io.flaredb.it.simulation.world.World;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Compares the events that one watch has received for one key with all that is known about the key.
 * Between two resyncs, they must be consecutive changes.
 */
final class DeliveryChecker {
    private final World world;
    private final CheckedWatch watch;
    private final KeyHistory key;

    /** The last change since the start or the last resync. */
    private @Nullable Change last;

    /** Whether the watch has started with, or was reset to, the current state of the key. */
    private boolean hasState;

    /** The first event reflects all changes before this time. */
    private long startNanos;

    /** All changes after this time have an event. It is the maximum while a scan is incomplete. */
    private long coveredNanos;

    DeliveryChecker(World world, CheckedWatch watch, KeyHistory key) {
        this.world = world;
        this.watch = watch;
        this.key = key;
        this.hasState = watch.hasInitialState;
        this.startNanos = watch.startedNanos;
        this.coveredNanos = hasState ? Long.MAX_VALUE : watch.establishedNanos;
    }

    /** Checks the events in their order. Call it once. */
    @CanIgnoreReturnValue
    DeliveryChecker replay() {
        watch.deliveries.forEach(each -> accept(each.event(), each.nanos()));
        return this;
    }

    static Kind kindOf(WatchEvent.Change event) {
        return switch (event) {
            case WatchEvent.Put _ -> Kind.PUT;
            case WatchEvent.Delete _ -> Kind.DELETE;
            case WatchEvent.Expire _ -> Kind.EXPIRE;
        };
    }

    private boolean isScanning() {
        return hasState && coveredNanos == Long.MAX_VALUE;
    }

    private void accept(WatchEvent event, long nanos) {
        switch (event) {
            case WatchEvent.Resync resync -> {
                if (key.isIn(resync.range())) {
                    last = null;
                    hasState = true;
                    startNanos = nanos;
                    coveredNanos = Long.MAX_VALUE;
                }
            }
            case WatchEvent.Synced _ -> {
                if (isScanning()) {
                    coveredNanos = nanos;
                    checkStateIsComplete();
                }
            }
            case WatchEvent.Change change -> {
                if (change.key().equals(Bytes.utf8(key.name))) {
                    accept(change);
                }
            }
        }
    }

    private void accept(WatchEvent.Change event) {
        Change change = key.find(kindOf(event), event.version());
        if (event instanceof WatchEvent.Put put && put.initial()) {
            checkInitial(Objects.requireNonNull(change));
        } else if (last != null) {
            checkFollows(last, change);
        } else if (change != null) {
            checkFirst(change);
        } else if (hasState) {
            fail("the removal of the unknown version " + event.version());
        }
        last = change;
    }

    private void checkInitial(Change change) {
        Change newest = key.lastKnownBefore(startNanos);
        if (last != null || !isScanning()) {
            fail("an unexpected initial " + change);
        } else if (newest != null && newest.order() > change.order()) {
            fail("the initial " + change + ", which is older than the " + newest);
        }
    }

    /** A key may be missing from the state only if it was absent at some time during the scan. */
    private void checkStateIsComplete() {
        if (last == null && key.hasExistedThroughout(startNanos, coveredNanos)) {
            fail("a complete state without the " + key.lastKnownBefore(startNanos));
        }
    }

    private void checkFirst(Change change) {
        if (change.knownNanos() < startNanos) {
            fail("the " + change + ", which precedes its start");
        } else if (hasState && (!change.isPut() || change.put().expectedVersion > 0)) {
            fail("the " + change + " before the key's initial state");
        }
        for (Change earlier : key.changes()) {
            if (earlier.order() < change.order() && earlier.earliestNanos() > coveredNanos) {
                fail("the " + change + " without the " + earlier);
            }
        }
    }

    private void checkFollows(Change previous, @Nullable Change change) {
        if (change == null || change != key.after(previous) || !canFollow(previous, change)) {
            fail(
                    "the "
                            + change
                            + " after the "
                            + previous
                            + "; the next known change is the "
                            + key.after(previous));
        }
    }

    private static boolean canFollow(Change previous, Change change) {
        Write put = change.put();
        if (!change.isPut()) {
            return put == previous.put();
        }
        return previous.isPut()
                ? put.expectedVersion != 0 && put.version == previous.put().version + 1
                : put.expectedVersion <= 0;
    }

    /**
     * Returns a change that the watch has yet to receive, or null.
     *
     * @param current the put of the key's final version, or null if the key is absent
     */
    @Nullable String findMissing(@Nullable Write current) {
        if (isScanning()) {
            return "the end of its initial state";
        }
        Write unseen =
                key.unseenPuts()
                        .filter(put -> put.sentNanos > coveredNanos)
                        .findFirst()
                        .orElse(null);
        if (unseen != null) {
            return "the " + unseen;
        }
        for (Change change : key.changes()) {
            if (last == null
                    ? change.earliestNanos() > coveredNanos
                    : change.order() > last.order()) {
                return "the " + change;
            }
        }
        Write assembled = last != null && last.isPut() ? last.put() : null;
        return (hasState || last != null) && assembled != current
                ? "the final state of " + key
                : null;
    }

    private void fail(String event) {
        world.fail(watch + " has received " + event);
    }
}
