package io.flaredb.console;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.common.io.Resources;
import io.flaredb.rpc.http.HttpReply;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/** Serves a fixed list of class path resources. Each is read on its first use. Thread-safe. */
final class StaticFiles {
    private static final String HTM = "/META-INF/resources/_static/htm/3.1.1/";
    private static final String UPLOT = "/META-INF/resources/webjars/uplot/1.6.30/dist/";
    private static final Map<String, String> TYPES =
            Map.of(
                    "html",
                    "text/html",
                    "js",
                    "text/javascript",
                    "css",
                    "text/css",
                    "svg",
                    "image/svg+xml");
    private static final Map<String, String> RESOURCES = resourcesByPath();
    private static final Map<String, HttpReply> LOADED = new ConcurrentHashMap<>();

    private StaticFiles() {}

    static Set<String> paths() {
        return RESOURCES.keySet();
    }

    /** Returns the file at one of {@link #paths}. */
    static HttpReply get(String path) {
        return LOADED.computeIfAbsent(
                Objects.requireNonNull(RESOURCES.get(path)), StaticFiles::load);
    }

    private static Map<String, String> resourcesByPath() {
        Map<String, String> resources = new HashMap<>();
        resources.put("/", "web/index.html");
        resources.put("/assets/preact.js", HTM + "preact/standalone.module.js");
        resources.put("/assets/uplot.js", UPLOT + "uPlot.esm.js");
        resources.put("/assets/uplot.css", UPLOT + "uPlot.min.css");
        Stream.of(
                        "api.js",
                        "app.js",
                        "bytes.js",
                        "charts.js",
                        "components.js",
                        "console.css",
                        "dialog.js",
                        "drafts.js",
                        "editor.js",
                        "exact-text.js",
                        "expiry.js",
                        "format.js",
                        "json.js",
                        "key-labels.js",
                        "keys.js",
                        "leases.js",
                        "locks.js",
                        "logo.svg",
                        "nodes.js",
                        "overview.js",
                        "paging.js",
                        "regions.js",
                        "route.js",
                        "spaces.js",
                        "value-field.js")
                .forEach(name -> resources.put("/assets/" + name, "web/" + name));
        return Map.copyOf(resources);
    }

    private static HttpReply load(String resource) {
        String type = TYPES.get(resource.substring(resource.lastIndexOf('.') + 1));
        try {
            return new HttpReply(
                    200,
                    type + "; charset=utf-8",
                    Resources.toString(Resources.getResource(StaticFiles.class, resource), UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
