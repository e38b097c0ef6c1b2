package io.flaredb.storage.mutation;

import java.util.ArrayList;
import java.util.List;

/**
 * What a batch writes, all of it or nothing.
 *
 * @param cleared ranges in which nothing is written, and what there was is deleted
 */
public record WriteSet(List<Mutation> changes, List<RangeDeletion> cleared) {
    public WriteSet() {
        this(new ArrayList<>(), new ArrayList<>());
    }
}
