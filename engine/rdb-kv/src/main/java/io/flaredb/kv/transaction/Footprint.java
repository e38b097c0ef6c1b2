package io.flaredb.kv.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.storage.cas.CasStep;
import java.util.ArrayList;
import java.util.List;

/**
 * The CAS keys and ranges that an operation accesses. Two footprints conflict if one writes a key
 * that the other reads or writes.
 *
 * @param ranges not empty ranges, which may overlap
 * @param writesRanges whether the ranges are deleted instead of read
 */
public record Footprint(
        List<Bytes> readKeys,
        List<Bytes> writtenKeys,
        List<KeyRange> ranges,
        boolean writesRanges) {
    /** Conflicts with nothing. */
    public static final Footprint NONE = reading(List.of());

    public static Footprint reading(List<Bytes> keys) {
        return new Footprint(keys, List.of(), List.of(), false);
    }

    public static Footprint reading(KeyRange range) {
        return ofRange(range, false);
    }

    public static Footprint writing(Bytes key) {
        return new Footprint(List.of(), List.of(key), List.of(), false);
    }

    public static Footprint of(Command command) {
        return switch (command) {
            case Command.CasWrite write -> writing(write.key());
            case Command.CompareAndDelete delete -> writing(delete.key());
            case Command.CasBatch batch -> ofSteps(batch.steps(), List.of());
            case Command.Prepare prepare -> ofSteps(prepare.batch().steps(), prepare.ranges());
            case Command.CasDeleteRange delete -> ofRange(delete.range(), true);
            case Command.RawPut _,
                    Command.RawDelete _,
                    Command.Restore _,
                    Command.Extension _,
                    Command.RawPutAll _,
                    Command.RawDeleteRange _,
                    Command.LeaseCommand _,
                    Command.RejectEndedLease _,
                    Command.Decide _,
                    Command.Finish _,
                    Command.DeleteCommitRecords _ ->
                    NONE;
        };
    }

    private static Footprint ofRange(KeyRange range, boolean writes) {
        return range.isEmpty() ? NONE : new Footprint(List.of(), List.of(), List.of(range), writes);
    }

    private static Footprint ofSteps(List<CasStep> steps, List<KeyRange> ranges) {
        List<Bytes> read = new ArrayList<>();
        List<Bytes> written = new ArrayList<>();
        for (CasStep step : steps) {
            (step instanceof CasStep.Check ? read : written).add(step.key());
        }
        return new Footprint(read, written, ranges, false);
    }
}
