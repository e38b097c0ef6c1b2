package io.flaredb.storage;

import io.flaredb.kv.session.SessionKeys;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.meta.StateKey;
import java.nio.charset.StandardCharsets;

/** The column families of a store. */
public enum ColumnFamily {
    /** Raw records: user key to value. RocksDB insists on the name. */
    RAW("default"),
    /** Compare-and-swap records: user key to {@link CasRecord}. */
    CAS("cas"),
    /** {@link StateKey} to what the kind says. */
    RAFT_STATE("raft_state"),
    /** {@link SessionKeys}: how numbered writes ended. */
    REQUESTS("requests");

    private final String familyName;

    ColumnFamily(String familyName) {
        this.familyName = familyName;
    }

    /** Whether it holds what clients write, of which single records are read often. */
    public boolean isKeyedByUserKey() {
        return this == RAW || this == CAS;
    }

    public String familyName() {
        return familyName;
    }

    public byte[] nameBytes() {
        return familyName.getBytes(StandardCharsets.UTF_8);
    }
}
