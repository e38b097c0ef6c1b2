package io.flaredb.client.auth;

/** The access that a {@link Grant} gives to its keys. */
public enum Permission {
    READ,
    /** Does not imply {@link #READ}. */
    WRITE,
    /**
     * Implies {@link #READ} and {@link #WRITE}. On the empty prefix, it also makes the user a
     * cluster administrator.
     */
    ADMIN,
    /** This version of the client does not recognize the permission. It cannot be granted. */
    UNKNOWN
}
