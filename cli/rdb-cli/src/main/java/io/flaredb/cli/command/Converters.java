package io.flaredb.cli.command;

import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.OutputFormat;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * Parsers for option values. Each error message states the rejected value and the accepted range.
 */
public final class Converters {
    private Converters() {}

    /** Parses an unsigned 64-bit integer into a {@code long}. */
    public static final class Unsigned64 implements ITypeConverter<Long> {
        @Override
        public Long convert(String text) {
            try {
                // parseUnsignedLong alone would accept a leading plus sign.
                if (text.chars().allMatch(c -> c >= '0' && c <= '9')) {
                    return Long.parseUnsignedLong(text);
                }
            } catch (NumberFormatException e) {
                // Empty or too large; rejected below.
            }
            throw invalid(text, "an integer between 0 and 18446744073709551615");
        }
    }

    /** Parses an integer between 1 and a maximum. */
    public abstract static class Count implements ITypeConverter<Integer> {
        private final int max;

        protected Count(int max) {
            this.max = max;
        }

        @Override
        public Integer convert(String text) {
            try {
                int number = Integer.parseInt(text);
                if (number >= 1 && number <= max) {
                    return number;
                }
            } catch (NumberFormatException e) {
                // Rejected below.
            }
            throw invalid(text, "an integer between 1 and " + max);
        }
    }

    /** Parses a duration such as {@code 500ms}, {@code 5s} or {@code 2m}. */
    public static class Durations implements ITypeConverter<Duration> {
        private static final Pattern DURATION = Pattern.compile("([0-9]{1,9})(ms|s|m|h)");

        private final Duration min;
        private final Duration max;
        private final String expected;

        Durations() {
            this(Duration.ofMillis(1), Duration.ofDays(1), "1ms and 1440m");
        }

        /**
         * @param range the two bounds as error messages show them, joined by "and"
         */
        protected Durations(Duration min, Duration max, String range) {
            this.min = min;
            this.max = max;
            this.expected = "a duration between " + range + " (units: ms, s, m, h; for example 5s)";
        }

        @Override
        public Duration convert(String text) {
            Duration duration = parse(text);
            if (duration == null || duration.compareTo(min) < 0 || duration.compareTo(max) > 0) {
                throw invalid(text, expected);
            }
            return duration;
        }

        private static @Nullable Duration parse(String text) {
            Matcher matcher = DURATION.matcher(text);
            if (!matcher.matches()) {
                return null;
            }
            long number = Long.parseLong(matcher.group(1));
            return switch (matcher.group(2)) {
                case "ms" -> Duration.ofMillis(number);
                case "s" -> Duration.ofSeconds(number);
                case "h" -> Duration.ofHours(number);
                default -> Duration.ofMinutes(number);
            };
        }
    }

    /** Parses a size such as {@code 256MiB} into bytes. */
    public abstract static class Size implements ITypeConverter<Long> {
        private static final Pattern SIZE = Pattern.compile("([0-9]{1,10})([KMG])iB");

        private final long min;
        private final long max;
        private final String expected;

        /**
         * @param range the two bounds as error messages show them, joined by "and"
         */
        protected Size(long min, long max, String range) {
            this.min = min;
            this.max = max;
            this.expected =
                    "a size between " + range + " (units: KiB, MiB, GiB; for example 256MiB)";
        }

        @Override
        public Long convert(String text) {
            return convert(text, expected);
        }

        final Long convert(String text, String expected) {
            Matcher matcher = SIZE.matcher(text);
            if (matcher.matches()) {
                int shift =
                        switch (matcher.group(2)) {
                            case "K" -> 10;
                            case "M" -> 20;
                            default -> 30;
                        };
                long bytes = Long.parseLong(matcher.group(1)) << shift; // negative on overflow
                if (bytes >= min && bytes <= max) {
                    return bytes;
                }
            }
            throw invalid(text, expected);
        }

        final String expected() {
            return expected;
        }
    }

    /** Parses the maximum size of a region. */
    public static final class RegionSize extends Size {
        RegionSize() {
            super(
                    PdOptions.MIN_REGION_MAX_SIZE,
                    PdOptions.MAX_REGION_MAX_SIZE,
                    "64KiB and 1024GiB");
        }
    }

    /** Parses the delay between a split and a merge. */
    public static final class MergeDelay extends Durations {
        MergeDelay() {
            super(PdOptions.MIN_MERGE_DELAY, PdOptions.MAX_MERGE_DELAY, "1s and 1440m");
        }
    }

    /** Parses the size of a write buffer. */
    public static final class BufferSize extends Size {
        BufferSize() {
            super(64L << 10, 4L << 30, "64KiB and 4GiB");
        }
    }

    /** Parses the size of a cache. */
    public static class CacheSize extends Size {
        CacheSize() {
            super(1L << 20, 1L << 40, "1MiB and 1024GiB");
        }
    }

    /** Parses the size of a cache that 0 disables. */
    public static final class CacheSizeOrNone extends CacheSize {
        @Override
        public Long convert(String text) {
            return text.equals("0") ? Long.valueOf(0) : convert(text, "0 or " + expected());
        }
    }

    /**
     * Parses a path. Rejects the empty string, which Java would resolve to the working directory.
     */
    public static final class FilePath implements ITypeConverter<Path> {
        @Override
        public Path convert(String text) {
            if (text.isEmpty()) {
                throw invalid(text, "a file or directory path");
            }
            if (Encoding.hasReplacementCharacter(text)) {
                throw invalid(text, "a valid UTF-8 path");
            }
            return Path.of(text);
        }
    }

    /** Parses a listen address. */
    public static class Address implements ITypeConverter<HostAndPort> {
        @Override
        public HostAndPort convert(String text) {
            try {
                return HostAndPort.parse(text);
            } catch (IllegalArgumentException e) {
                throw new TypeConversionException(e.getMessage());
            }
        }
    }

    /** Parses an address that is advertised to the cluster, and so must not be a wildcard. */
    public static final class AdvertisedAddress extends Address {
        @Override
        public HostAndPort convert(String text) {
            HostAndPort address = super.convert(text);
            if (address.isWildcard()) {
                throw invalid(
                        text,
                        "an address that clients and other stores can connect to; use this"
                                + " machine's IP address or host name. To listen on all interfaces,"
                                + " use --listen-addr with --advertise-addr");
            }
            return address;
        }
    }

    /**
     * Parses an enum constant from its kebab-case name, and lists the names for shell completion.
     */
    public abstract static class Choice<E extends Enum<E>>
            implements ITypeConverter<E>, Iterable<String> {
        private final List<E> constants;

        protected Choice(E[] constants) {
            this.constants = List.of(constants);
        }

        @Override
        public E convert(String text) {
            for (E constant : constants) {
                if (name(constant).equals(text)) {
                    return constant;
                }
            }
            throw invalid(text, "one of " + String.join(", ", this));
        }

        @Override
        public Iterator<String> iterator() {
            return constants.stream().map(Choice::name).iterator();
        }

        /** Returns the constant's name on the command line. */
        public static String name(Enum<?> constant) {
            return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    static final class Encodings extends Choice<Encoding> {
        Encodings() {
            super(Encoding.values());
        }
    }

    /** Parses an output format. */
    public static final class OutputFormats extends Choice<OutputFormat> {
        OutputFormats() {
            super(OutputFormat.values());
        }
    }

    private static TypeConversionException invalid(String text, String expected) {
        return new TypeConversionException("'" + text + "' is not " + expected);
    }
}
