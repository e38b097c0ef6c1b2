package io.flaredb.cli.output;

import com.google.common.base.Strings;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A text table with left-aligned columns. */
public final class Table<T> {
    private static final String GAP = "  ";
    private static final String[] UNITS = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};

    private final List<T> rows;

    /** The header and the cells of each column. */
    private final List<List<String>> columns = new ArrayList<>();

    /** Creates a table with one row for each element, and without columns. */
    public Table(List<T> rows) {
        this.rows = rows;
    }

    /**
     * Adds a column. Values are converted by {@link JsonFields#plain}, and null is shown as "-".
     */
    public Table<T> column(String header, Function<T, @Nullable Object> value) {
        List<String> cells = new ArrayList<>(List.of(header));
        rows.forEach(row -> cells.add(Objects.toString(JsonFields.plain(value.apply(row)), "-")));
        columns.add(cells);
        return this;
    }

    /** Adds a column of unsigned 64-bit integers. */
    public Table<T> unsigned(String header, ToLongFunction<T> value) {
        return column(header, row -> new Uint64(value.applyAsLong(row)));
    }

    List<T> rows() {
        return rows;
    }

    public List<String> lines() {
        String[] lines = new String[rows.size() + 1];
        Arrays.fill(lines, "");
        for (List<String> cells : columns) {
            int width = cells.stream().mapToInt(String::length).max().orElseThrow();
            Arrays.setAll(lines, i -> lines[i] + Strings.padEnd(cells.get(i), width, ' ') + GAP);
        }
        return Stream.of(lines).map(String::stripTrailing).toList();
    }

    /** Formats a size with a binary unit, for example {@code 1.5 GiB}. */
    public static String size(long sizeBytes) {
        double amount = sizeBytes;
        int unit = 0;
        while (amount >= 1024 && unit < UNITS.length - 1) {
            amount /= 1024;
            unit++;
        }
        return unit == 0
                ? sizeBytes + " B"
                : String.format(Locale.ROOT, "%.1f %s", amount, UNITS[unit]);
    }
}
