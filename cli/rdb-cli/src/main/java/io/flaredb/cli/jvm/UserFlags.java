package io.flaredb.cli.jvm;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The JVM flags that the user gives a server, in variables and in the files that they name. */
public final class UserFlags {
    private static final String OWN_VARIABLE = "FLAREDB_JAVA_OPTS";

    /** In the JVM's order, where a later flag overrides an earlier one. */
    private static final List<String> VARIABLES =
            List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", OWN_VARIABLE, "_JAVA_OPTIONS");

    private static final Map<String, String> ALIASES =
            Map.of("-Xmx", "MaxHeapSize", "-Xms", "InitialHeapSize", "-Xmn", "NewSize");

    private static final Pattern QUOTED = Pattern.compile("\"([^\"]*)\"|'([^']*)'");
    private static final Pattern WORD = Pattern.compile("(?:" + QUOTED + "|\\S)++");
    private static final Pattern QUOTED_OR_COMMENT = Pattern.compile(QUOTED + "|(?<comment>#.*)");
    private static final Pattern FLAG =
            Pattern.compile(
                    "(?:-XX:|-D)(?<sign>[+-]?)(?<name>[^=]+)=?(?<value>.*)|(?<alias>-Xm[nsx]|-Xshare):?(?<rest>.*)",
                    Pattern.DOTALL);
    private static final Pattern NUMBER =
            Pattern.compile("(0x\\p{XDigit}{1,12}|[1-9]\\d{0,14})([kmgt]?)");

    private final List<String> commandLine;

    /** The last value of each flag. That of a boolean flag is its sign. */
    private final Map<String, String> values = new HashMap<>();

    /** Reads the flags from a server's environment variables. The JVM reports invalid ones. */
    public UserFlags(Map<String, String> variables) {
        commandLine = words(variables.getOrDefault(OWN_VARIABLE, "")).toList();
        VARIABLES.stream()
                .flatMap(variable -> words(variables.getOrDefault(variable, "")))
                .flatMap(word -> expand(word, "@", ""))
                .flatMap(word -> expand(word, "-XX:VMOptionsFile=", ""))
                .flatMap(word -> expand(word, "-XX:Flags=", "-XX:"))
                .forEach(this::add);
    }

    private void add(String word) {
        Matcher flag = FLAG.matcher(word);
        if (!flag.matches()) {
            return;
        }
        String alias = flag.group("alias");
        if (alias == null) {
            values.put(flag.group("name"), flag.group("sign") + flag.group("value"));
        } else {
            values.put(ALIASES.getOrDefault(alias, alias), flag.group("rest"));
        }
    }

    /** Splits at white space outside quotes, and removes the quotes. */
    private static Stream<String> words(String text) {
        return WORD.matcher(text)
                .results()
                .map(MatchResult::group)
                .map(word -> QUOTED.matcher(word).replaceAll("$1$2"));
    }

    /** Replaces a word that names a file with the file's words. */
    private static Stream<String> expand(String word, String option, String prefix) {
        if (!word.startsWith(option)) {
            return Stream.of(word);
        }
        Path file = Path.of(word.substring(option.length()));
        if (!Files.isRegularFile(file)) { // reading a pipe would leave nothing for the JVM
            return Stream.empty();
        }
        try {
            String text =
                    QUOTED_OR_COMMENT
                            .matcher(new String(Files.readAllBytes(file), UTF_8))
                            .replaceAll(match -> match.group("comment") == null ? "$0" : "");
            return words(text).map(each -> prefix + each);
        } catch (IOException _) {
            return Stream.empty();
        }
    }

    /** Returns the flags that belong on the command line. The JVM finds the others itself. */
    List<String> commandLine() {
        return commandLine;
    }

    /** Returns whether any of these flags is set. {@code -Xmx} counts as {@code MaxHeapSize}. */
    boolean sets(String... names) {
        return Stream.of(names).anyMatch(values::containsKey);
    }

    /** Returns whether any of these boolean flags is turned on. */
    boolean enables(String... names) {
        return Stream.of(names).map(values::get).anyMatch("+"::equals);
    }

    /** Returns whether the user sets the same {@code -XX} flag or system property. */
    boolean overrides(String word) {
        Matcher flag = FLAG.matcher(word);
        return flag.matches() && values.containsKey(flag.group("name"));
    }

    /** Returns a positive number or size such as {@code 4g}, or else 0. */
    long number(String name) {
        Matcher number = NUMBER.matcher(values.getOrDefault(name, "").toLowerCase(Locale.ROOT));
        if (!number.matches()) {
            return 0;
        }
        int shift = number.group(2).isEmpty() ? 0 : 10 * ("kmgt".indexOf(number.group(2)) + 1);
        return Long.decode(number.group(1)) << shift;
    }
}
