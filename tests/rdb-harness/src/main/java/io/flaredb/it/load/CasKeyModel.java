package io.flaredb.it.load;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Models the valid states of one CAS key: its last known state, or the result of a write with an
 * unknown outcome that expected that state. Only the key's writer uses an instance.
 *
 * <p>A write with an unknown outcome cannot apply once the key has left the expected state.
 * Observing a new state therefore resolves all such writes.
 */
final class CasKeyModel {
    private static final VersionedValue ABSENT = new VersionedValue(0, Bytes.EMPTY);

    private VersionedValue known = ABSENT;
    private final List<VersionedValue> indeterminate = new ArrayList<>(); // version 0 means deleted
    private long highestVersion;

    long knownVersion() {
        return known.version();
    }

    /** Records a put with an unknown outcome that expected the known version. */
    void unknownPut(Bytes value) {
        indeterminate.add(new VersionedValue(known.version() + 1, value));
    }

    void unknownDelete() {
        indeterminate.add(ABSENT);
    }

    /** Adopts an observed state as the known state. Returns a violation if the state is invalid. */
    Optional<String> observe(Optional<VersionedValue> state) {
        VersionedValue observed = state.orElse(ABSENT);
        if (observed.equals(known)) {
            return Optional.empty();
        }
        boolean possible = indeterminate.stream().anyMatch(expected -> allows(expected, observed));
        Optional<String> violation =
                possible
                        ? recordVersion(observed)
                        : Optional.of(
                                "found "
                                        + observed
                                        + ", expected "
                                        + known
                                        + " or one of "
                                        + indeterminate);
        known = observed;
        indeterminate.clear();
        return violation;
    }

    /**
     * Checks a conflict reported for a write that expected the known version. Returns any
     * violation.
     */
    Optional<String> conflict(long version) {
        return version == known.version()
                ? Optional.of("conflict reports the expected version " + version)
                : Optional.empty();
    }

    private boolean allows(VersionedValue expected, VersionedValue observed) {
        if (known.equals(ABSENT) && observed.version() != 0) {
            // The version of a created key is unpredictable, because it depends on deletes of other
            // keys.
            return expected.value().equals(observed.value());
        }
        return expected.equals(observed);
    }

    /** Records an acknowledged put. Returns a violation if the new version is invalid. */
    Optional<String> swapped(long version, Bytes value) {
        boolean create = known.version() == 0;
        Optional<String> violation =
                create || version == known.version() + 1
                        ? recordVersion(new VersionedValue(version, value))
                        : Optional.of(
                                "CAS on version "
                                        + known.version()
                                        + " returned version "
                                        + version);
        known = new VersionedValue(version, value);
        indeterminate.clear();
        return violation;
    }

    /** Records an acknowledged delete. */
    void deleted() {
        known = ABSENT;
        indeterminate.clear();
    }

    /**
     * Records a new version. Returns a violation unless it exceeds all earlier versions of the key.
     */
    private Optional<String> recordVersion(VersionedValue observed) {
        if (observed.version() == 0) {
            return Optional.empty();
        }
        if (Long.compareUnsigned(observed.version(), highestVersion) <= 0) {
            return Optional.of(
                    "version "
                            + observed.version()
                            + " does not exceed the earlier version "
                            + highestVersion);
        }
        highestVersion = observed.version();
        return Optional.empty();
    }
}
