package io.flaredb.it.history.file;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/** Text encoding of the requests and responses of one register type, as space-separated words. */
interface Notation<I, O> {
    List<String> input(I input);

    List<String> output(O output);

    /**
     * Parses the result of {@link #input}.
     *
     * @throws IllegalArgumentException if the words are not a request
     */
    I readInput(List<String> words);

    /**
     * Parses the result of {@link #output}.
     *
     * @throws IllegalArgumentException if the words are not a response
     */
    O readOutput(List<String> words);

    /** Encodes a value as one non-empty word. */
    static String word(String value) {
        return "=" + URLEncoder.encode(value, StandardCharsets.UTF_8);
    }

    /** Encodes an optional value as one word. */
    static String word(Optional<String> value) {
        return value.map(Notation::word).orElse("-");
    }

    /** Decodes the result of {@link #word(String)}. */
    static String value(String word) {
        if (!word.startsWith("=")) {
            throw new IllegalArgumentException("not an encoded value: " + word);
        }
        return URLDecoder.decode(word.substring(1), StandardCharsets.UTF_8);
    }

    /** Decodes the result of {@link #word(Optional)}. */
    static Optional<String> optionalValue(String word) {
        return word.equals("-") ? Optional.empty() : Optional.of(value(word));
    }

    /** Returns the exception for words that are neither a request nor a response. */
    static IllegalArgumentException unreadable(List<String> words) {
        return new IllegalArgumentException("cannot parse: " + String.join(" ", words));
    }
}
