package io.flaredb.cli.export;

import com.google.common.primitives.Bytes;
import io.flaredb.bytes.SizeLimits;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.StreamReadFeature;
import tools.jackson.core.TokenStreamLocation;
import tools.jackson.core.exc.JacksonIOException;
import tools.jackson.core.exc.StreamConstraintsException;
import tools.jackson.core.exc.UnexpectedEndOfInputException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.core.json.JsonReadFeature;

/**
 * Reads entries from JSON objects that follow each other or stand in an array. It holds one entry
 * at a time, whatever the layout. Not thread-safe.
 */
final class EntryReader {
    /** The length of the largest value in base64. */
    private static final int MAX_STRING_CHARS = Math.ceilDiv(SizeLimits.MAX_VALUE_BYTES, 3) * 4;

    private static final JsonFactory JSON =
            JsonFactory.builder()
                    .streamReadConstraints(
                            StreamReadConstraints.builder()
                                    .maxStringLength(MAX_STRING_CHARS)
                                    .build())
                    .disable(StreamReadFeature.AUTO_CLOSE_SOURCE)
                    .enable(JsonReadFeature.ALLOW_NON_NUMERIC_NUMBERS) // a data frame's NaN
                    .enable(JsonReadFeature.ALLOW_RS_CONTROL_CHAR) // jq --seq
                    .enable(JsonReadFeature.ALLOW_TRAILING_COMMA) // after deleting the last item
                    .build();

    private final InputStream in;

    /** Null until the first read, because creating a parser reads the first bytes. */
    private @Nullable JsonParser parser;

    private long entries;

    /** The line in which the previous entry ends. */
    private int lastLine;

    /** The start of the entry that is being read, or null between entries. */
    private @Nullable TokenStreamLocation start;

    private boolean countsLines = true;

    EntryReader(InputStream in) {
        this.in = new BufferedInputStream(in);
    }

    /**
     * Returns the next entry, or null at the end of the input.
     *
     * @throws IllegalArgumentException if the input is invalid or unreadable; the message starts
     *     with the place
     */
    @Nullable ExportEntry next() {
        try {
            if (parser == null) {
                rejectUnmarkedUtf16();
                parser = JSON.createParser(ObjectReadContext.empty(), in);
            }
            return read(parser);
        } catch (IllegalArgumentException | JacksonException | IOException e) {
            throw new IllegalArgumentException(place() + ": " + reason(e), e);
        }
    }

    /**
     * Jackson would guess the byte order, and misread UTF-16 that tail has cut inside a character.
     */
    private void rejectUnmarkedUtf16() throws IOException {
        in.mark(2);
        if (Bytes.contains(in.readNBytes(2), (byte) 0)) {
            throw new IllegalArgumentException(
                    "the input is binary, or UTF-16 without a byte order mark; convert the whole file to UTF-8");
        }
        in.reset();
    }

    private @Nullable ExportEntry read(JsonParser json) {
        JsonToken token = json.nextToken();
        while (token == JsonToken.END_ARRAY
                || (token == JsonToken.START_ARRAY
                        && json.streamReadContext().getNestingDepth() == 1)) {
            countsLines = false;
            token = json.nextToken();
        }
        if (token == null) {
            return null;
        }
        start = json.currentTokenLocation();
        countsLines &= start.getLineNr() > lastLine;
        if (token != JsonToken.START_OBJECT) {
            throw new IllegalArgumentException(
                    "found " + describe(token) + " instead of an object with space, key and value");
        }
        ExportEntry entry = ExportEntry.of(readFields(json));
        entries++;
        lastLine = json.currentTokenLocation().getLineNr();
        start = null;
        return entry;
    }

    /** Returns the text of each field that has a value. */
    private static Map<String, String> readFields(JsonParser json) {
        Set<String> seen = new HashSet<>();
        Map<String, String> fields = new HashMap<>();
        for (String given = json.nextName(); given != null; given = json.nextName()) {
            String name = given.strip().toLowerCase(Locale.ROOT);
            ExportEntry.checkFieldName(name);
            if (!seen.add(name)) {
                throw new IllegalArgumentException(name + " occurs twice");
            }
            JsonToken token = json.nextToken();
            if (token == JsonToken.VALUE_NULL
                    || (token.isNumeric() && json.getString().equals("NaN"))) {
                continue;
            }
            boolean isTtl = name.equals(ExportEntry.TTL);
            if (token != JsonToken.VALUE_STRING && !(isTtl && token.isNumeric())) {
                // The text is unknown: a tool that has read "007" as a number writes 7.
                throw new IllegalArgumentException(
                        "%s is %s; it must be a JSON %s"
                                .formatted(name, describe(token), isTtl ? "number" : "string"));
            }
            fields.put(name, json.getString());
        }
        return fields;
    }

    private static String describe(JsonToken token) {
        return switch (token) {
            case START_OBJECT -> "an object";
            case START_ARRAY -> "an array";
            case VALUE_STRING -> "a string";
            case VALUE_NUMBER_INT, VALUE_NUMBER_FLOAT -> "a number";
            default -> token.asString();
        };
    }

    private String place() {
        int line = 1;
        if (parser != null) {
            line = (start == null ? parser.currentLocation() : start).getLineNr();
        }
        countsLines &= line > lastLine;
        return "line " + line + (countsLines ? "" : ", entry " + (entries + 1));
    }

    private static String reason(Exception failure) {
        return switch (failure) {
            case JacksonIOException e -> "cannot read the input: " + e.getOriginalMessage();
            case IOException e -> "cannot read the input: " + e.getMessage();
            case UnexpectedEndOfInputException _ ->
                    "invalid JSON: the input is cut off, or lacks a closing bracket";
            case StreamConstraintsException _ ->
                    "a field is too long; the largest value has %d bytes"
                            .formatted(SizeLimits.MAX_VALUE_BYTES);
            case JacksonException e when e.getOriginalMessage().startsWith("Invalid UTF-8") ->
                    "invalid UTF-8; save the file as UTF-8, and use key_base64 or value_base64 for binary data";
            case JacksonException e -> "invalid JSON" + syntaxError(e);
            default -> String.valueOf(failure.getMessage());
        };
    }

    /** Omits the end of Jackson's message, which names its own settings. */
    private static String syntaxError(JacksonException e) {
        TokenStreamLocation at = e.getLocation();
        String where =
                at == null ? "" : " near line " + at.getLineNr() + ", column " + at.getColumnNr();
        return where + ": " + e.getOriginalMessage().split(": ", 2)[0];
    }

    /** Returns the line in which the last entry ends. */
    int lastLine() {
        return lastLine;
    }

    /** Returns whether line numbers identify the entries so far: none shares a line or an array. */
    boolean countsLines() {
        return countsLines;
    }
}
