package io.flaredb.cli.command;

import io.flaredb.bytes.ExpiryLimits;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** Parses a time to live such as {@code 500ms}, {@code 10s} or {@code 30d}. */
public abstract class TtlConverter implements ITypeConverter<Duration> {
    private static final Pattern TTL = Pattern.compile("([0-9]{1,12})(ms|s|m|h|d)");
    private static final Duration MAX = Duration.ofMillis(ExpiryLimits.MAX_TTL_MS);

    private final Duration min;
    private final String minText;

    private TtlConverter(long minMs, String minText) {
        this.min = Duration.ofMillis(minMs);
        this.minText = minText;
    }

    /** Parses the TTL of a key. */
    public static final class OfKey extends TtlConverter {
        public OfKey() {
            super(ExpiryLimits.MIN_KEY_TTL_MS, "1ms");
        }
    }

    /** Parses the TTL of a lease. */
    public static final class OfLease extends TtlConverter {
        public OfLease() {
            super(ExpiryLimits.MIN_LEASE_TTL_MS, "1s");
        }
    }

    @Override
    public Duration convert(String text) {
        Matcher matcher = TTL.matcher(text);
        if (matcher.matches()) {
            ChronoUnit unit =
                    switch (matcher.group(2)) {
                        case "ms" -> ChronoUnit.MILLIS;
                        case "s" -> ChronoUnit.SECONDS;
                        case "m" -> ChronoUnit.MINUTES;
                        case "h" -> ChronoUnit.HOURS;
                        default -> ChronoUnit.DAYS;
                    };
            Duration ttl = Duration.of(Long.parseLong(matcher.group(1)), unit);
            if (ttl.compareTo(min) >= 0 && ttl.compareTo(MAX) <= 0) {
                return ttl;
            }
        }
        throw new TypeConversionException(
                "'%s' is not a duration between %s and 3650d (units: ms, s, m, h, d; for example 10s)"
                        .formatted(text, minText));
    }
}
