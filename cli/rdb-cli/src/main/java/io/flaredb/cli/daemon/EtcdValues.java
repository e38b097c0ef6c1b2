package io.flaredb.cli.daemon;

import com.google.common.primitives.Longs;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.net.HostAndPort;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Parses the values of options in etcd's syntax. Methods throw {@link IllegalArgumentException}.
 */
final class EtcdValues {
    private static final Duration MAX_AGE = Duration.ofDays(3_650);
    private static final Pattern DURATION_PART = Pattern.compile("(\\d*\\.?\\d+)(h|ms|m|s)");
    private static final Pattern DURATION = Pattern.compile("(" + DURATION_PART + "){1,4}");
    private static final Pattern URL = Pattern.compile("(https?)://([\\w.:\\[\\]-]{1,260})/?");

    record ClientUrl(String scheme, HostAndPort address) {
        ClientUrl map(UnaryOperator<HostAndPort> change) {
            return new ClientUrl(scheme, change.apply(address));
        }

        @Override
        public String toString() {
            return scheme + "://" + address;
        }
    }

    private EtcdValues() {}

    static ClientUrl url(String text) {
        Matcher url = URL.matcher(text);
        if (url.matches()) {
            HostAndPort address = HostAndPort.parse(url.group(2));
            if (address.port() != 0 && !address.isWildcard()) {
                return new ClientUrl(url.group(1), address);
            }
        }
        throw invalid(text, "a URL that clients can reach, such as https://etcd.example.com:2379");
    }

    static long integer(String text, long min, long max) {
        Long number = Longs.tryParse(text);
        if (number == null || number < min || number > max) {
            throw invalid(text, "an integer between %d and %d".formatted(min, max));
        }
        return number;
    }

    /** Returns the parser for the retention in a compaction mode. Its result is empty for 0. */
    static Function<String, Optional<Retention>> compactionMode(String text) {
        return switch (text) {
            case "periodic" -> EtcdValues::age;
            case "revision" -> EtcdValues::revisions;
            default -> throw invalid(text, "periodic or revision");
        };
    }

    private static Optional<Retention> revisions(String text) {
        long count = integer(text, 0, Long.MAX_VALUE);
        return count == 0
                ? Optional.empty()
                : Optional.of(Retention.newBuilder().setRevisions(count).build());
    }

    static Optional<Retention> age(String text) {
        String duration = Longs.tryParse(text) == null ? text : text + "h";
        if (DURATION.matcher(duration).matches()) {
            long millis =
                    Math.round(
                            DURATION_PART
                                    .matcher(duration)
                                    .results()
                                    .mapToDouble(EtcdValues::millisOf)
                                    .sum());
            if (millis == 0) {
                return Optional.empty();
            }
            if (millis >= 1_000 && millis <= MAX_AGE.toMillis()) {
                return Optional.of(Retention.newBuilder().setAgeMs(millis).build());
            }
        }
        throw invalid(text, "a number of hours or a duration from 1s to 87600h, such as 1h30m");
    }

    private static double millisOf(MatchResult part) {
        TimeUnit unit =
                switch (part.group(2)) {
                    case "h" -> TimeUnit.HOURS;
                    case "m" -> TimeUnit.MINUTES;
                    case "s" -> TimeUnit.SECONDS;
                    default -> TimeUnit.MILLISECONDS;
                };
        return Double.parseDouble(part.group(1)) * unit.toMillis(1);
    }

    private static IllegalArgumentException invalid(String text, String expected) {
        return new IllegalArgumentException("'" + text + "' is not " + expected);
    }
}
