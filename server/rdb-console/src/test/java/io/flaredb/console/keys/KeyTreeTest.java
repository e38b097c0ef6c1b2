package io.flaredb.console.keys;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.console.keys.KeyTree.Child;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.StatusException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyTreeTest {
    private final FlareDb db;
    private final ConsoleUser user;

    KeyTreeTest(@TempDir Path directory) throws StatusException {
        db = FlareDb.openEmbedded(directory);
        user =
                new ConsoleUser(
                        CallerIdentity.ANONYMOUS,
                        AccessControl.DISABLED.privilegesOf(CallerIdentity.ANONYMOUS),
                        () -> db);
    }

    @AfterEach
    void close() {
        db.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void groupsKeysByTheirNextSeparator(boolean raw) {
        for (String key : List.of("/x", "a", "a.b", "a/", "a//c", "a/b", "a/b/c", "a0")) {
            if (raw) {
                db.raw().put(utf8(key), utf8("v"));
            } else {
                db.cas().put(utf8(key), utf8("v"));
            }
        }
        var browser = new KeyBrowser(user, raw);

        assertThat(names(browser, "")).containsExactly("[/]", "a", "a.b", "[a/]", "a0");
        assertThat(names(browser, "a/")).containsExactly("a/", "[a//]", "a/b", "[a/b/]");
        assertThat(names(browser, "a/b")).containsExactly("a/b", "[a/b/]");
        assertThat(names(new KeyBrowser(user, !raw), "")).isEmpty();
    }

    @Test
    void seeksOncePerChildAndPagesListEachChildOnce() {
        List<Bytes> directories = IntStream.range(100, 160).mapToObj(i -> utf8(i + "/")).toList();
        directories.forEach(directory ->
                Stream.of("a", "b", "c/d")
                        .forEach(name -> db.cas().put(directory.concat(utf8(name)), directory)));
        List<Bytes> seeks = new ArrayList<>();
        KeyTree.KeySource source =
                (range, keysOnly) -> {
                    seeks.add(range.startInclusive());
                    return new KeyBrowser(user, false).first(range, keysOnly);
                };

        var first = KeyTree.children(source, Bytes.EMPTY, KeyRange.ALL);
        assertThat(seeks)
                .hasSize(KeyBrowser.PAGE_KEYS + 1)
                .startsWith(Bytes.EMPTY, utf8("1000"), utf8("1010"));
        var second =
                KeyTree.children(
                        source,
                        Bytes.EMPTY,
                        new KeyRange(Objects.requireNonNull(first.next()), Bytes.EMPTY));

        assertThat(Stream.concat(first.rows().stream(), second.rows().stream()))
                .map(Child::key)
                .isEqualTo(directories);
        assertThat(second.next()).isNull();
    }

    @Test
    void listsBinaryKeysAndKeysOfTheMaximumSize() {
        Bytes directory = Bytes.of(new byte[] {-1, '/'});
        Bytes zero = directory.concat(Bytes.of(new byte[] {0}));
        Bytes longest = directory.concat(utf8("k".repeat(4_094)));
        Bytes nested = directory.concat(Bytes.of(new byte[] {-1, -1, '/'}));
        List.of(zero, longest, nested.concat(zero)).forEach(key -> db.cas().put(key, Bytes.EMPTY));
        var browser = new KeyBrowser(user, false);

        assertThat(children(browser, Bytes.EMPTY)).containsExactly(new Child(directory, null));
        assertThat(children(browser, directory))
                .map(Child::key)
                .containsExactly(zero, longest, nested);
    }

    @Test
    void stopsReadingValuesAfterALargeOne() {
        db.cas().put(utf8("a"), Bytes.wrap(new byte[KeyBrowser.PAGE_VALUE_BYTES]));
        db.cas().put(utf8("b"), utf8("v"));

        assertThat(children(new KeyBrowser(user, false), Bytes.EMPTY))
                .map(child -> Objects.requireNonNull(child.leaf()).value() != null)
                .containsExactly(true, false);
    }

    private static List<Child> children(KeyBrowser browser, Bytes prefix) {
        return KeyTree.children(browser, prefix, KeyRange.startingWith(prefix)).rows();
    }

    /** Puts brackets around directories. */
    private static List<String> names(KeyBrowser browser, String prefix) {
        return children(browser, utf8(prefix)).stream()
                .map(child ->
                        child.leaf() == null ? "[" + child.key().utf8() + "]" : child.key().utf8())
                .toList();
    }
}
