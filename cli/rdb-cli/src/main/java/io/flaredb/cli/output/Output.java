package io.flaredb.cli.output;

import io.flaredb.bytes.Bytes;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Writes a command's result to stdout in the requested format and encoding. */
public final class Output {
    /** How much text a listing writes before it checks whether stdout has been closed. */
    private static final int CHARS_PER_CHECK = 64 * 1024;

    private final CliEnvironment environment;
    private final OutputFormat format;
    private final Encoding encoding;
    private @Nullable JsonFormat json; // created on first use, because loading it is slow

    record Listing(List<Object> entries, int count) {}

    public Output(CliEnvironment environment, OutputFormat format, Encoding encoding) {
        this.environment = environment;
        this.format = format;
        this.encoding = encoding;
    }

    public boolean isJson() {
        return format == OutputFormat.JSON;
    }

    /** Returns a key or value in the requested encoding. */
    public String encoded(Bytes bytes) {
        return encoding.encode(bytes);
    }

    /** Writes one line of a text result. */
    public void line(String line) {
        environment.out().print(line + '\n');
    }

    /** Writes a complete JSON result; see {@link JsonFormat}. */
    public void json(Object result) {
        if (json == null) {
            json = new JsonFormat(encoding);
        }
        line(json.format(result));
    }

    /** Writes a result: the object in JSON, and otherwise whatever {@code printText} writes. */
    public ExitCode result(Object json, Runnable printText) {
        if (isJson()) {
            json(json);
        } else {
            printText.run();
        }
        return ExitCode.OK;
    }

    /** Writes a result whose text form is one line. */
    public ExitCode result(Object json, String line) {
        return result(json, () -> line(line));
    }

    /** Writes a list: as a table, or in JSON as {@code {"<field>":[...]}}. */
    public <T> ExitCode list(String field, Table<T> table, Function<T, ?> toJson) {
        return result(
                Map.of(field, table.rows().stream().map(toJson).toList()), () -> table(table));
    }

    public void table(Table<?> table) {
        table.lines().forEach(this::line);
    }

    /** Returns the name of a constant in arguments and results. */
    public static String nameOf(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Reports success without data: {@code {"<field>":true}} in JSON, and nothing in text. */
    public ExitCode acknowledge(String field) {
        return result(Map.of(field, true), () -> {});
    }

    /**
     * Writes a listing. Text is streamed, one entry per line. JSON has the form {@code
     * {"entries":[...],"count":n}} and is buffered, so that a failure never leaves a partial
     * object.
     */
    public <E> ExitCode entries(
            Iterable<E> entries, Function<E, String> toLine, Function<E, ?> toJson) {
        return entriesFrom(entries::forEach, toLine, toJson);
    }

    /** Like {@link #entries}, for a source that passes each entry to an action. */
    public <E> ExitCode entriesFrom(
            Consumer<Consumer<E>> source, Function<E, String> toLine, Function<E, ?> toJson) {
        if (isJson()) {
            List<Object> all = new ArrayList<>();
            source.accept(entry -> all.add(toJson.apply(entry)));
            json(new Listing(all, all.size()));
            return ExitCode.OK;
        }
        AtomicInteger uncheckedChars = new AtomicInteger();
        source.accept(entry -> {
            String line = toLine.apply(entry);
            line(line);
            if (uncheckedChars.addAndGet(line.length()) >= CHARS_PER_CHECK) {
                finish();
                uncheckedChars.set(0);
            }
        });
        return ExitCode.OK;
    }

    /** Writes a count: {@code {"count":n}} in JSON, and the number alone in text. */
    public ExitCode count(long count) {
        return result(Map.of("count", count), Long.toString(count));
    }

    /** Prints one line to stderr. */
    public void diagnostic(String message) {
        Diagnostics.print(environment.err(), message);
    }

    /** Reports that a key does not exist: on stderr, or in JSON as the given object. */
    public void notFound(Bytes key, Object json) {
        result(json, () -> diagnostic("not found: key \"" + encoded(key) + '"'));
    }

    /** Reports that the key of a read does not exist. */
    public ExitCode notFound(Bytes key) {
        notFound(key, new JsonFields().add("found", false).add("key", key));
        return ExitCode.NOT_FOUND;
    }

    /** Reports on stderr that a key is not at the expected version. */
    public void conflict(Bytes key, long currentVersion, long expectedVersion) {
        diagnostic(
                "conflict: key \"%s\" is at version %s%s, expected %s"
                        .formatted(
                                encoded(key),
                                Long.toUnsignedString(currentVersion),
                                currentVersion == 0 ? " (absent)" : "",
                                Long.toUnsignedString(expectedVersion)));
    }

    /** Flushes stdout; see {@link StdoutWriter#finish}. */
    public void finish() {
        environment.out().finish();
    }
}
