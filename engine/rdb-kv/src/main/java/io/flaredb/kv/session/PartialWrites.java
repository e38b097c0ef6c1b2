package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult.Written;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Deduplicates forwarded batch puts and range deletes by key range. All parts of such a write have
 * one request ID, and splits and merges change how a retry is divided into parts.
 */
final class PartialWrites {
    private PartialWrites() {}

    /** Returns the commands that write the keys of {@code command} outside the recorded parts. */
    static List<Command> remainder(Command command, Written written) {
        return switch (command) {
            case Command.RawPutAll(var entries) -> {
                NavigableMap<Bytes, KeyRange> gaps = new TreeMap<>();
                gaps(command.partRange(), written)
                        .forEach(gap -> gaps.put(gap.startInclusive(), gap));
                var missing =
                        entries.stream()
                                .filter(entry -> {
                                    var gap = gaps.floorEntry(entry.key());
                                    return gap != null && gap.getValue().contains(entry.key());
                                })
                                .toList();
                yield missing.isEmpty() ? List.of() : List.of(new Command.RawPutAll(missing));
            }
            case Command.RawDeleteRange(var range) ->
                    gaps(range, written).<Command>map(Command.RawDeleteRange::new).toList();
            case Command.CasDeleteRange(var range) ->
                    gaps(range, written).<Command>map(Command.CasDeleteRange::new).toList();
            default -> List.of();
        };
    }

    private static Stream<KeyRange> gaps(KeyRange range, Written written) {
        List<KeyRange> gaps = new ArrayList<>();
        Bytes start = Bytes.EMPTY;
        for (KeyRange part : written.parts()) {
            if (!part.startInclusive().isEmpty()) {
                gaps.add(new KeyRange(start, part.startInclusive()));
            }
            start = part.endExclusive();
        }
        if (!start.isEmpty()) {
            gaps.add(new KeyRange(start, Bytes.EMPTY));
        }
        return gaps.stream().map(range::intersect).filter(gap -> !gap.isEmpty());
    }

    /** Combines two records of one write. */
    static Written union(Written one, Written other) {
        List<KeyRange> sorted = new ArrayList<>(one.parts());
        sorted.addAll(other.parts());
        sorted.sort(Comparator.comparing(KeyRange::startInclusive));
        List<KeyRange> parts = new ArrayList<>(sorted.subList(0, 1));
        for (KeyRange part : sorted) {
            Bytes end = parts.getLast().endExclusive();
            if (end.isEmpty()) {
                break;
            }
            if (part.contains(end)) {
                parts.add(new KeyRange(parts.removeLast().startInclusive(), part.endExclusive()));
            } else if (part.startInclusive().compareTo(end) > 0) {
                parts.add(part);
            }
        }
        return new Written(parts, one.fenced() || other.fenced());
    }
}
