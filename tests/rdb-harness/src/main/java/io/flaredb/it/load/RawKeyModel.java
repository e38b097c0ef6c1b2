package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Models the valid states of one raw key: the last acknowledged write, or any later write with an
 * unknown outcome. An empty state means that the key is absent. Only the key's writer uses an
 * instance.
 */
final class RawKeyModel {
    private Optional<Bytes> written = Optional.empty();
    private final List<Optional<Bytes>> indeterminate = new ArrayList<>();

    void acknowledged(Optional<Bytes> state) {
        written = state;
        // A writer's requests arrive in order, so no earlier write can apply after this one.
        indeterminate.clear();
    }

    void unknown(Optional<Bytes> state) {
        indeterminate.add(state);
    }

    /**
     * Returns whether the observed state is valid. Observing a write rules out all earlier states.
     */
    boolean allows(Optional<Bytes> found) {
        int seen = found.equals(written) ? -1 : indeterminate.indexOf(found);
        if (seen >= 0) {
            written = found;
            indeterminate.subList(0, seen + 1).clear();
        }
        return found.equals(written);
    }

    @Override
    public String toString() {
        return written + " or one of " + indeterminate;
    }
}
