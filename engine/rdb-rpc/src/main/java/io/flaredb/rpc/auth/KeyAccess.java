package io.flaredb.rpc.auth;

/** The access to keys that an operation requires. */
public enum KeyAccess {
    READ,
    WRITE,
    /** Required by conditional writes and increments, whose results reveal the current value. */
    READ_WRITE
}
