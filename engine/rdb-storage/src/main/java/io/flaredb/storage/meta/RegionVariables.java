package io.flaredb.storage.meta;

import java.util.Collections;
import java.util.EnumMap;
import java.util.Map;
import java.util.TreeMap;

/**
 * The values of all {@linkplain RegionVariable variables} of one region. Immutable.
 *
 * @param values the variables that are not 0, in declaration order
 */
public record RegionVariables(Map<RegionVariable, Long> values) {
    public static final RegionVariables NONE = new RegionVariables(Map.of());

    public RegionVariables {
        Map<RegionVariable, Long> copy = new EnumMap<>(RegionVariable.class);
        copy.putAll(values);
        copy.values().removeIf(value -> value == 0);
        values = Collections.unmodifiableMap(copy);
    }

    /**
     * Reverses {@link #byCode}.
     *
     * @throws IllegalArgumentException if a code is unknown
     */
    public static RegionVariables ofCodes(Map<Integer, Long> byCode) {
        Map<RegionVariable, Long> values = new EnumMap<>(RegionVariable.class);
        for (RegionVariable variable : RegionVariable.values()) {
            Long value = byCode.get(variable.code());
            if (value != null) {
                values.put(variable, value);
            }
        }
        if (values.size() != byCode.size()) {
            throw new IllegalArgumentException(
                    "the region variables %s include an unknown one; upgrade this node"
                            .formatted(byCode.keySet()));
        }
        return new RegionVariables(values);
    }

    /** Returns the values that are not 0, ordered by {@link RegionVariable#code}. */
    public Map<Integer, Long> byCode() {
        Map<Integer, Long> byCode = new TreeMap<>();
        values.forEach((variable, value) -> byCode.put(variable.code(), value));
        return byCode;
    }

    public long get(RegionVariable variable) {
        return values.getOrDefault(variable, 0L);
    }

    /** Returns these values with {@code variable} raised to at least {@code value}. */
    public RegionVariables raise(RegionVariable variable, long value) {
        return Long.compareUnsigned(value, get(variable)) <= 0 ? this : with(variable, value);
    }

    /** Returns these values with {@code variable} set to {@code value}. */
    public RegionVariables with(RegionVariable variable, long value) {
        Map<RegionVariable, Long> next = new EnumMap<>(RegionVariable.class);
        next.putAll(values);
        next.put(variable, value);
        return new RegionVariables(next);
    }
}
