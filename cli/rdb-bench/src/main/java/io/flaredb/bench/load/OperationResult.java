package io.flaredb.bench.load;

/** The outcome of an operation that completed without an exception. */
enum OperationResult {
    DONE,
    /** A CAS operation found a different version. */
    CONFLICT,
    /** A preloaded key was not found. This counts as a failure of the target. */
    MISSING
}
