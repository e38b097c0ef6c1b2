package io.flaredb.cli.output;

import io.flaredb.bytes.Bytes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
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

    /** Reports success without data: {@code {"<field>":true}} in JSON, and nothing in text. */
    public ExitCode acknowledge(String field) {
        if (isJson()) {
            json(Map.of(field, true));
        }
        return ExitCode.OK;
    }

    /**
     * Writes a listing. Text is streamed, one entry per line. JSON has the form {@code
     * {"entries":[...],"count":n}} and is buffered, so that a failure never leaves a partial
     * object.
     */
    public <E> void entries(
            Iterable<E> entries, Function<E, String> toLine, Function<E, ?> toJson) {
        if (isJson()) {
            List<Object> all = new ArrayList<>();
            entries.forEach(entry -> all.add(toJson.apply(entry)));
            json(new Listing(all, all.size()));
            return;
        }
        int uncheckedChars = 0;
        for (E entry : entries) {
            String line = toLine.apply(entry);
            line(line);
            uncheckedChars += line.length();
            if (uncheckedChars >= CHARS_PER_CHECK) {
                finish();
                uncheckedChars = 0;
            }
        }
    }

    /** Writes a count: {@code {"count":n}} in JSON, and the number alone in text. */
    public void count(long count) {
        if (isJson()) {
            json(Map.of("count", count));
        } else {
            line(Long.toString(count));
        }
    }

    /** Prints one line to stderr. */
    public void diagnostic(String message) {
        Diagnostics.print(environment.err(), message);
    }

    /** Reports on stderr that a key does not exist. */
    public void notFound(Bytes key) {
        diagnostic("not found: key \"" + encoded(key) + '"');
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
