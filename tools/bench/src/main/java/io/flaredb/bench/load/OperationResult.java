package io.flaredb.bench.load;

/** What an operation that did not fail came to. */
enum OperationResult {
    DONE,
    /** A swap met another version. */
    CONFLICT,
    /** What had been written before was not there: a failure of what is measured. */
    MISSING
}
