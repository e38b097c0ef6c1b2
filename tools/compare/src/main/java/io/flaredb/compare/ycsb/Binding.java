package io.flaredb.compare.ycsb;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.Vector;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import site.ycsb.ByteIterator;
import site.ycsb.DB;
import site.ycsb.DBException;
import site.ycsb.Status;

/**
 * Base class of the YCSB bindings. The property {@code flaredb.pd} gives the placement driver's
 * address. Keys are stored as {@code table:key}.
 */
@SuppressWarnings("NonApiType") // YCSB defines these signatures.
abstract class Binding extends DB {
    private static final String PD = "flaredb.pd";
    private static final String DEFAULT_PD = "127.0.0.1:2379";

    private @Nullable FlareDb db;

    @Override
    public final void init() throws DBException {
        String pd = getProperties().getProperty(PD, DEFAULT_PD);
        try {
            db = SharedClient.acquire(pd);
        } catch (FlareDbException e) { // YCSB reports only DBException.
            throw new DBException("cannot connect to " + pd, e);
        }
    }

    @Override
    public final void cleanup() {
        if (db != null) {
            db = null;
            SharedClient.release();
        }
    }

    /** Returns the client. Valid between {@link #init()} and {@link #cleanup()}. */
    final FlareDb db() {
        if (db == null) {
            throw new IllegalStateException("the binding is not initialized");
        }
        return db;
    }

    static Bytes key(String table, String key) {
        return Bytes.utf8(table + ':' + key);
    }

    /** Returns the exclusive end of a table's key range. In ASCII, ';' follows ':'. */
    static Bytes end(String table) {
        return Bytes.utf8(table + ';');
    }

    /**
     * Runs an operation and converts any exception to {@link Status#ERROR}, because YCSB would
     * otherwise terminate the thread without counting the failure. The cause is printed to stderr.
     *
     * <p>If the cluster is unavailable, the process exits with code 1, because every remaining
     * operation would also wait for the full timeout.
     *
     * @param operation returns whether the record was found
     */
    static Status attempt(Supplier<Boolean> operation) {
        try {
            return operation.get() ? Status.OK : Status.NOT_FOUND;
        } catch (UnavailableException e) {
            System.err.println("flaredb: " + e);
            Runtime.getRuntime().halt(1);
            return Status.ERROR;
        } catch (RuntimeException e) {
            System.err.println("flaredb: " + e);
            return Status.ERROR;
        }
    }

    static Bytes row(Map<String, ByteIterator> values) {
        Row row = new Row();
        row.set(values);
        return row.encode();
    }

    static void add(
            Vector<HashMap<String, ByteIterator>> result,
            Bytes stored,
            @Nullable Set<String> fields) {
        result.add(new HashMap<>(new Row(stored).select(fields)));
    }
}
