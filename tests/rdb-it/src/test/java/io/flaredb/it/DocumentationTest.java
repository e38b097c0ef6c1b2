package io.flaredb.it;

import static io.flaredb.it.SourceTreeTest.read;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.flaredb.it.process.Installation;
import io.flaredb.runtime.RejectionReason;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.commonmark.node.Heading;
import org.commonmark.node.Image;
import org.commonmark.node.Link;
import org.commonmark.node.Node;
import org.commonmark.parser.Parser;
import org.commonmark.renderer.text.TextContentRenderer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Checks that the Markdown files refer only to files, headings and tests that exist. */
class DocumentationTest {
    private static final Path ROOT = Installation.root();
    private static final Parser PARSER = Parser.builder().build();
    private static final TextContentRenderer PLAIN_TEXT = TextContentRenderer.builder().build();

    /** Matches {@code `SomeTest`} and {@code `SomeTest#method`}. */
    private static final Pattern TEST_NAME =
            Pattern.compile("`(\\w+(?:Test|IT|Contract))(?:#(\\w+))?`");

    private final List<Path> files =
            SourceTreeTest.trackedFiles().stream()
                    .map(ROOT::resolve)
                    .filter(Files::exists)
                    .toList();
    private final Map<Path, Set<String>> anchorsByFile = new HashMap<>();

    @BeforeEach
    void requireGitCheckout() {
        assumeFalse(files.isEmpty(), "a source archive has no tracked files");
    }

    @Test
    void relativeLinksAndAnchorsResolve() {
        List<Path> documents =
                files.stream().filter(file -> file.toString().endsWith(".md")).toList();
        List<String> broken = new ArrayList<>();
        for (Path document : documents) {
            links(document)
                    .filter(link -> !link.isAbsolute() && !resolves(document, link))
                    .forEach(link -> broken.add(ROOT.relativize(document) + ": " + link));
        }

        assertThat(documents).isNotEmpty();
        assertThat(broken).isEmpty();
    }

    @Test
    void errorReferenceHasOneRowPerRejectionReason() {
        String reference = read(ROOT.resolve("docs/reference/errors.md"));

        assertThat(
                        Pattern.compile("(?m)^\\| `([a-z_]+)` \\|")
                                .matcher(
                                        reference.substring(
                                                reference.indexOf("## Rejection reasons")))
                                .results()
                                .map(row -> row.group(1)))
                .containsExactlyElementsOf(
                        Stream.of(RejectionReason.values()).map(RejectionReason::label).toList());
    }

    @Test
    void requirementsNameOnlyExistingTests() {
        List<MatchResult> names =
                TEST_NAME.matcher(read(ROOT.resolve("docs/requirements.md"))).results().toList();

        assertThat(names).isNotEmpty();
        assertThat(names.stream().filter(name -> !testExists(name)).map(MatchResult::group))
                .isEmpty();
    }

    private boolean testExists(MatchResult name) {
        String method = name.group(2);
        return files.stream()
                .filter(file -> file.endsWith(name.group(1) + ".java"))
                .anyMatch(file -> method == null || read(file).contains("void " + method + "("));
    }

    private boolean resolves(Path document, URI link) {
        String path = link.getPath();
        Path target = path.isEmpty() ? document : document.resolveSibling(path).normalize();
        if (!target.startsWith(ROOT) || !Files.exists(target)) {
            return false;
        }
        return link.getFragment() == null
                || anchorsByFile
                        .computeIfAbsent(target, DocumentationTest::anchors)
                        .contains(link.getFragment());
    }

    private static Stream<URI> links(Path document) {
        return descendants(PARSER.parse(read(document)))
                .mapMulti((node, links) -> {
                    if (node instanceof Link link) {
                        links.accept(URI.create(link.getDestination()));
                    } else if (node instanceof Image image) {
                        links.accept(URI.create(image.getDestination()));
                    }
                });
    }

    /** Returns the anchors that GitHub generates. A repeated heading gets a numeric suffix. */
    private static Set<String> anchors(Path document) {
        Set<String> anchors = new HashSet<>();
        Stream<Node> nodes = descendants(PARSER.parse(read(document)));
        for (Node heading : nodes.filter(Heading.class::isInstance).toList()) {
            String title = PLAIN_TEXT.render(heading).strip().toLowerCase(Locale.ROOT);
            String slug = title.replaceAll("(?U)[^\\w -]", "").replace(' ', '-');
            String anchor = slug;
            for (int suffix = 1; !anchors.add(anchor); suffix++) {
                anchor = slug + "-" + suffix;
            }
        }
        return anchors;
    }

    private static Stream<Node> descendants(Node parent) {
        return Stream.iterate(parent.getFirstChild(), Objects::nonNull, Node::getNext)
                .flatMap(child -> Stream.concat(Stream.of(child), descendants(child)));
    }
}
