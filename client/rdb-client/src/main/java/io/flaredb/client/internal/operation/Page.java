package io.flaredb.client.internal.operation;

import io.flaredb.bytes.KeyRange;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The part of a range read that one response contains.
 *
 * @param entries the entries in scan order; may be empty even if the read continues
 * @param remaining the part of the range that has not been read, or null if the read is complete
 */
public record Page<E>(List<E> entries, @Nullable KeyRange remaining) {}
