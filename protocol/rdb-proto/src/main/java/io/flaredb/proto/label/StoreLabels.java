package io.flaredb.proto.label;

import java.util.Collections;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Validates the key-value labels that describe where a store runs. */
public final class StoreLabels {
    /** The label whose values the replicas of a region are spread across. */
    public static final String ZONE = "zone";

    private static final int MAX_LABELS = 16;
    private static final int MAX_LENGTH = 63;
    private static final Pattern KEY = Pattern.compile("[a-z0-9._-]+");
    private static final Pattern VALUE = Pattern.compile("[A-Za-z0-9._-]+");

    private StoreLabels() {}

    /**
     * Returns an immutable copy of the labels, ordered by key.
     *
     * @throws IllegalArgumentException if there are more than 16 labels, or if a key or value is
     *     empty, is longer than 63 characters or contains an invalid character
     */
    public static Map<String, String> copyOf(Map<String, String> labels) {
        if (labels.size() > MAX_LABELS) {
            throw new IllegalArgumentException(
                    "%d labels were given; the maximum is %d".formatted(labels.size(), MAX_LABELS));
        }
        labels.forEach((key, value) -> {
            check("a label key", key, KEY, "lowercase letters");
            check("the value of label " + key, value, VALUE, "letters");
        });
        return Collections.unmodifiableMap(new TreeMap<>(labels));
    }

    /** Formats labels as the command line accepts them, for example {@code rack=7,zone=a}. */
    public static String format(Map<String, String> labels) {
        return labels.entrySet().stream()
                .map(label -> label.getKey() + "=" + label.getValue())
                .collect(Collectors.joining(","));
    }

    private static void check(String name, String text, Pattern pattern, String letters) {
        if (text.isEmpty() || text.length() > MAX_LENGTH) {
            throw new IllegalArgumentException(
                    "%s has %d characters; it must have between 1 and %d"
                            .formatted(name, text.length(), MAX_LENGTH));
        }
        if (!pattern.matcher(text).matches()) {
            throw new IllegalArgumentException(
                    "%s is \"%s\"; it may contain only %s, digits, '.', '_' and '-'"
                            .formatted(name, text.replaceAll("\\p{Cntrl}", "?"), letters));
        }
    }
}
