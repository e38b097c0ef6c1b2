package io.flaredb.storage.meta;

/** The kind of process that owns a data directory. */
public enum ProcessRole {
    PLACEMENT_DRIVER("a placement driver"),
    STORE("a store");

    private final String description;

    ProcessRole(String description) {
        this.description = description;
    }

    /** Returns the role as it appears in messages, such as "a store". */
    public String description() {
        return description;
    }
}
