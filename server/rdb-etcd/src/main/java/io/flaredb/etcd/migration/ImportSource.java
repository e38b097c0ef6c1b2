package io.flaredb.etcd.migration;

import io.flaredb.client.FlareDbException;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import java.util.Iterator;

/**
 * The data of an etcd that is being imported. Methods block, and throw {@link FlareDbException}.
 */
public interface ImportSource extends AutoCloseable {
    /** A revision, and the number of its keys. */
    record Extent(long revision, long keys) {}

    /** Describes the current revision. */
    Extent extent();

    /** Returns the current leases with their granted TTLs. Each iteration yields the same ones. */
    Iterable<LeaseGrantRequest> leases();

    /** Returns all keys at the revision of an {@link #extent}, in key order. */
    Iterator<KeyValue> keys(long revision);

    @Override
    void close();
}
