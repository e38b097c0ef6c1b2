package io.flaredb.cli.command;

import com.google.common.base.Preconditions;
import com.google.common.primitives.Primitives;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.Output;
import io.flaredb.cli.output.OutputFormat;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.HostAndPort;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.TypeConversionException;

/**
 * Parsers for option values. An option without a {@code converter} gets the one for its type and
 * its {@link AtMost} or {@link Between}. Each error message states the rejected value and the
 * accepted range.
 */
public final class Converters {
    private static final Pattern DURATION = Pattern.compile("([0-9]{1,12})(ms|s|m|h|d)");
    private static final Pattern SIZE = Pattern.compile("([0-9]{1,10})([KMG])iB");

    private Converters() {}

    /** Installs the parsers in a command and its current subcommands, and returns the command. */
    public static CommandLine install(CommandLine command) {
        addBounds(command.getCommandSpec());
        return command.registerConverter(Path.class, Converters::path)
                .registerConverter(long.class, Converters::unsigned64)
                .registerConverter(Long.class, Converters::unsigned64)
                .registerConverter(Duration.class, text -> duration(text, "1ms", "1440m", ""))
                .registerConverter(HostAndPort.class, text -> parse(text, HostAndPort::parse))
                .registerConverter(LeaseId.class, text -> parse(text, LeaseId::parse));
    }

    /**
     * picocli's arguments are immutable. All are added again, so that the help keeps their order.
     */
    private static void addBounds(CommandSpec command) {
        command.subcommands().values().forEach(each -> addBounds(each.getCommandSpec()));
        List<ArgSpec> arguments =
                command.args().stream()
                        .filter(each -> each.scopeType() == ScopeType.LOCAL && !each.inherited())
                        .toList();
        if (arguments.stream().anyMatch(each -> converterOf(each) != null)) {
            arguments.forEach(command::remove);
            arguments.forEach(each -> command.add(withConverter(each)));
        }
    }

    private static ArgSpec withConverter(ArgSpec argument) {
        ITypeConverter<?> converter = converterOf(argument);
        if (converter == null) {
            return argument;
        }
        if (argument instanceof OptionSpec option) {
            return option.toBuilder()
                    .paramLabel(labelOf(option))
                    .converters(converter)
                    .completionCandidates(converter instanceof Choice<?> names ? names : null)
                    .build();
        }
        return ((PositionalParamSpec) argument).toBuilder().converters(converter).build();
    }

    /** Replaces picocli's default label, which is the field's name in angle brackets. */
    private static String labelOf(OptionSpec option) {
        if (!option.paramLabel().startsWith("<")) {
            return option.paramLabel();
        }
        Class<?> type = option.auxiliaryTypes()[0];
        if (type == Duration.class) {
            return "DURATION";
        }
        return Primitives.wrap(type) == Long.class ? "SIZE" : "N";
    }

    /** Returns null if the argument names its converter, or if its type determines it. */
    private static @Nullable ITypeConverter<?> converterOf(ArgSpec argument) {
        if (argument.converters().length > 0 || !(argument.userObject() instanceof Field field)) {
            return null;
        }
        Class<?> type = argument.auxiliaryTypes()[0];
        if (type.isEnum()) {
            return new Choice<>((Enum<?>[]) type.getEnumConstants());
        }
        AtMost atMost = field.getAnnotation(AtMost.class);
        if (atMost != null) {
            return text -> count(text, atMost.value());
        }
        Between range = field.getAnnotation(Between.class);
        if (range == null) {
            return null;
        }
        String zero = range.orZero() ? "0 or " : "";
        return type == Duration.class
                ? text -> duration(text, range.min(), range.max(), zero)
                : text -> size(text, range.min(), range.max(), zero);
    }

    /** Applies a parser that throws {@link IllegalArgumentException}. */
    public static <S, T> T parse(S input, Function<S, T> parser) {
        try {
            return parser.apply(input);
        } catch (IllegalArgumentException e) {
            throw new TypeConversionException(e.getMessage());
        }
    }

    /** Parses an unsigned 64-bit integer into a {@code long}. */
    public static long unsigned64(String text) {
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

    private static int count(String text, int max) {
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

    /** Parses a duration such as {@code 500ms}. {@code zero} is empty unless a bare 0 is valid. */
    private static Duration duration(String text, String min, String max, String zero) {
        if (text.equals("0") && !zero.isEmpty()) {
            return Duration.ZERO;
        }
        boolean hasDays = max.endsWith("d");
        Preconditions.checkState(!durationOf(min).isNegative(), "bad minimum: %s", min);
        Duration value = durationOf(text);
        if (value.compareTo(durationOf(min)) >= 0
                && value.compareTo(durationOf(max)) <= 0
                && (hasDays || !text.endsWith("d"))) {
            return value;
        }
        String units = hasDays ? "ms, s, m, h, d; for example 10s" : "ms, s, m, h; for example 5s";
        throw invalid(
                text,
                "%sa duration between %s and %s (units: %s)".formatted(zero, min, max, units));
    }

    /** Returns a negative duration if the syntax is invalid. */
    private static Duration durationOf(String text) {
        Matcher matcher = DURATION.matcher(text);
        if (!matcher.matches()) {
            return Duration.ofMillis(-1);
        }
        long number = Long.parseLong(matcher.group(1));
        return switch (matcher.group(2)) {
            case "ms" -> Duration.ofMillis(number);
            case "s" -> Duration.ofSeconds(number);
            case "m" -> Duration.ofMinutes(number);
            case "h" -> Duration.ofHours(number);
            default -> Duration.ofDays(number);
        };
    }

    /** Parses a size such as {@code 256MiB}. {@code zero} is empty unless a bare 0 is valid. */
    private static long size(String text, String min, String max, String zero) {
        if (text.equals("0") && !zero.isEmpty()) {
            return 0;
        }
        Preconditions.checkState(bytesOf(min) >= 0, "bad minimum: %s", min);
        long bytes = bytesOf(text);
        if (bytes >= bytesOf(min) && bytes <= bytesOf(max)) {
            return bytes;
        }
        throw invalid(
                text,
                "%sa size between %s and %s (a whole number of KiB, MiB or GiB)"
                        .formatted(zero, min, max));
    }

    /** Returns a negative number if the syntax is invalid or the size overflows. */
    private static long bytesOf(String text) {
        Matcher matcher = SIZE.matcher(text);
        if (!matcher.matches()) {
            return -1;
        }
        int shift = 10 * ("KMG".indexOf(matcher.group(2)) + 1);
        return Long.parseLong(matcher.group(1)) << shift;
    }

    /**
     * Parses a path. Rejects the empty string, which Java would resolve to the working directory.
     */
    public static Path path(String text) {
        if (text.isEmpty()) {
            throw invalid(text, "a file or directory path");
        }
        if (Encoding.hasReplacementCharacter(text)) {
            throw invalid(text, "a valid UTF-8 path");
        }
        return Path.of(text);
    }

    /** Parses an address that is advertised to the cluster, and so must not be a wildcard. */
    public static final class AdvertisedAddress implements ITypeConverter<HostAndPort> {
        @Override
        public HostAndPort convert(String text) {
            HostAndPort address = parse(text, HostAndPort::parse);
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
    public static class Choice<E extends Enum<?>> implements ITypeConverter<E>, Iterable<String> {
        private final List<E> constants;

        public Choice(E[] constants) {
            this.constants = List.of(constants);
        }

        @Override
        public E convert(String text) {
            for (E constant : constants) {
                if (Output.nameOf(constant).equals(text)) {
                    return constant;
                }
            }
            throw invalid(text, "one of " + String.join(", ", this));
        }

        @Override
        public Iterator<String> iterator() {
            return constants.stream().map(Output::nameOf).iterator();
        }
    }

    static final class Encodings extends Choice<Encoding> {
        Encodings() {
            super(Encoding.values());
        }
    }

    /** Parses an output format. */
    static final class OutputFormats extends Choice<OutputFormat> {
        OutputFormats() {
            super(OutputFormat.values());
        }
    }

    private static TypeConversionException invalid(String text, String expected) {
        return new TypeConversionException("'" + text + "' is not " + expected);
    }
}
