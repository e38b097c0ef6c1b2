package io.flaredb.it.simulation.etcd;

import io.flaredb.etcd.proto.ResponseHeader;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The model between two log entries.
 *
 * @param undecided the result of a large deletion that has not found a key yet, and so has not
 *     taken its revision
 */
record ModelState(
        ModelRevision current,
        long compactRevision,
        SortedMap<Long, ModelLease> leases,
        @Nullable ModelRevision undecided,
        ModelPolicy policy) {
    static final ModelState INITIAL =
            new ModelState(ModelRevision.FIRST, -1, new TreeMap<>(), null, ModelPolicy.INITIAL);

    long revision() {
        return current.number();
    }

    ResponseHeader header() {
        return Reply.header(revision());
    }

    ModelState withCurrent(ModelRevision value) {
        return new ModelState(value, compactRevision, leases, null, policy);
    }

    ModelState withUndecided(ModelRevision value) {
        return new ModelState(current, compactRevision, leases, value, policy);
    }

    ModelState withCompactRevision(long value) {
        return new ModelState(current, value, leases, undecided, policy);
    }

    ModelState withPolicy(ModelPolicy value) {
        return new ModelState(current, compactRevision, leases, undecided, value);
    }

    /** Adds a lease, or with null removes one. */
    ModelState withLease(long id, @Nullable ModelLease lease) {
        SortedMap<Long, ModelLease> changed = new TreeMap<>(leases);
        changed.compute(id, (_, _) -> lease);
        return new ModelState(current, compactRevision, changed, undecided, policy);
    }
}
