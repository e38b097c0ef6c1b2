package io.flaredb.storage.rocks;

/** Iterates over entries in order, starting before the first. Confined to one thread. */
public interface EntryCursor extends AutoCloseable {
    /** Moves to the next entry. Must not be called again after it has returned false. */
    boolean next();

    byte[] key();

    byte[] value();

    /** Returns the length of the current value without copying it. */
    int valueSize();

    /** Returns the first {@code length} bytes of the current value, which must be that long. */
    byte[] valuePrefix(int length);

    @Override
    void close();
}
