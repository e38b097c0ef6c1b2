package io.flaredb.storage.meta;

/** Which kind of process a data folder belongs to. */
public enum ProcessRole {
    PLACEMENT_DRIVER("a placement driver"),
    STORE("a store");

    private final String description;

    ProcessRole(String description) {
        this.description = description;
    }

    /** For messages: "a store". */
    public String description() {
        return description;
    }
}
