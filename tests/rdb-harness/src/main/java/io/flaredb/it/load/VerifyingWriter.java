package io.flaredb.it.load;

import io.flaredb.client.FlareDb;

/** A source of writes that can verify its acknowledged writes against the database. */
interface VerifyingWriter {
    /**
     * Performs one operation and records its outcome. Called by a worker thread inside the gate.
     */
    void step(FlareDb db);

    /**
     * Compares the recorded outcomes with the database. Called while the gate is closed.
     *
     * @param storeRestarted whether the store has restarted since the last request; if so, no
     *     earlier request can still apply, and the observed state becomes the only valid one
     */
    void check(FlareDb db, boolean storeRestarted);
}
