package io.flaredb.kv.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.storage.cas.CasStep;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The CAS keys and ranges that an operation accesses. Two footprints conflict if one writes a key
 * that the other reads or writes, unless both only increment it.
 *
 * @param incrementedKeys the written keys whose writes {@linkplain CasStep.Increment#commutes
 *     commute}
 * @param ranges not empty ranges, which may overlap
 * @param writesRanges whether the ranges are deleted instead of read
 */
public record Footprint(
        List<Bytes> readKeys,
        List<Bytes> writtenKeys,
        Set<Bytes> incrementedKeys,
        List<KeyRange> ranges,
        boolean writesRanges) {
    /** Conflicts with nothing. */
    public static final Footprint NONE = reading(List.of());

    public static Footprint reading(List<Bytes> keys) {
        return new Footprint(keys, List.of(), Set.of(), List.of(), false);
    }

    public static Footprint reading(KeyRange range) {
        return ofRange(range, false);
    }

    /** Takes ranges that are not empty. */
    public static Footprint readingRanges(List<KeyRange> ranges) {
        return ranges.isEmpty()
                ? NONE
                : new Footprint(List.of(), List.of(), Set.of(), ranges, false);
    }

    public static Footprint writing(Bytes key) {
        return new Footprint(List.of(), List.of(key), Set.of(), List.of(), false);
    }

    public static Footprint of(Command command) {
        return switch (command) {
            case Command.CasWrite write -> writing(write.key());
            case Command.CompareAndDelete delete -> writing(delete.key());
            case Command.CasDelete delete -> writing(delete.key());
            case Command.CasBatch batch -> ofSteps(batch.steps(), List.of());
            case Command.Prepare prepare -> ofSteps(prepare.batch().steps(), prepare.ranges());
            case Command.CasDeleteRange delete -> ofRange(delete.range(), true);
            case Command.NonCas _ -> NONE;
        };
    }

    private static Footprint ofRange(KeyRange range, boolean writes) {
        return range.isEmpty()
                ? NONE
                : new Footprint(List.of(), List.of(), Set.of(), List.of(range), writes);
    }

    private static Footprint ofSteps(List<CasStep> steps, List<KeyRange> ranges) {
        List<Bytes> read = new ArrayList<>();
        List<Bytes> written = new ArrayList<>();
        Set<Bytes> incremented = new HashSet<>();
        for (CasStep step : steps) {
            (step instanceof CasStep.Check ? read : written).add(step.key());
            if (step instanceof CasStep.Increment add && add.commutes()) {
                incremented.add(step.key());
            }
        }
        return new Footprint(read, written, incremented, ranges, false);
    }
}
