package io.flaredb.server.request;

/** The access to keys that an operation requires. */
public enum Permission {
    READ,
    WRITE,
    /** Required by conditional writes, whose conflicts reveal the current version and value. */
    READ_WRITE
}
