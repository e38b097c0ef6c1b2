package io.flaredb.it.released;

import static io.flaredb.bytes.Bytes.utf8;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.lease.LeaseInfo;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Describes the contents of a sample as lines of text. The release that wrote a sample has
 * described it in the same way, after its own crash recovery.
 */
final class SampleContents {
    /** The raw key of a cursor that precedes all changes of {@link #WATCHED}. */
    static final Bytes CURSOR = utf8("cursor");

    /** The raw key of the last timestamp that the writer has received. */
    static final Bytes TIMESTAMP = utf8("timestamp");

    /** The keys of the first region, which end with {@link #FIRST_ACCOUNT}'s last change. */
    static final KeyRange WATCHED = new KeyRange(utf8("a"), utf8("m"));

    static final Bytes FIRST_ACCOUNT = utf8("account");
    static final Bytes SECOND_ACCOUNT = utf8("other account");

    /** The value that the transaction in progress at the crash writes to both accounts. */
    static final String DECIDED = "decided";

    static final List<String> EXPIRED_HISTORY = List.of("resync");

    private SampleContents() {}

    static List<String> ofStore(FlareDb db) {
        List<String> lines = new ArrayList<>();
        db.raw()
                .scan(KeyRange.ALL)
                .forEach(
                        entry -> lines.add("raw " + text(entry.key()) + " " + text(entry.value())));
        for (VersionedEntry entry : db.cas().scan(KeyRange.ALL)) {
            lines.add(
                    "cas %s %s version=%d expires=%s"
                            .formatted(
                                    text(entry.key()),
                                    text(entry.value()),
                                    entry.version(),
                                    entry.ttl().isPresent()));
            entry.lease()
                    .map(id -> db.leases().inspect(id).orElseThrow())
                    .ifPresent(lease -> lines.add(describe(lease)));
        }
        for (var region : db.cluster().regions()) {
            lines.add("region " + region.id() + " " + text(region.range().startInclusive()));
        }
        for (var scheduler : db.cluster().schedulers()) {
            if (scheduler.paused()) {
                lines.add("paused " + scheduler.name());
            }
        }
        db.cluster()
                .settings()
                .protectedPrefixes()
                .forEach(prefix -> lines.add("protected " + text(prefix)));
        for (var user : db.auth().users()) {
            lines.add("user " + user.name() + " " + user.roles());
            user.tokens().forEach(token -> lines.add("  token " + token.id()));
        }
        for (var role : db.auth().roles()) {
            for (var grant : role.grants()) {
                lines.add(
                        "role %s %s %s"
                                .formatted(role.name(), grant.permission(), text(grant.prefix())));
            }
        }
        return lines;
    }

    private static String describe(LeaseInfo lease) {
        return "  lease %s %s %s"
                .formatted(
                        lease.id(),
                        lease.ttl(),
                        lease.keys().stream().map(SampleContents::text).toList());
    }

    /** Returns the changes after the stored cursor, or {@link #EXPIRED_HISTORY}. */
    static List<String> ofHistory(FlareDb db) {
        WatchCursor cursor = WatchCursor.parse(string(db.raw().get(CURSOR).orElseThrow()));
        List<String> lines = new ArrayList<>();
        CompletableFuture<List<String>> result = new CompletableFuture<>();
        try (Watch _ =
                db.watches()
                        .watch(
                                WATCHED,
                                WatchOptions.DEFAULT.from(cursor),
                                event -> {
                                    if (event instanceof WatchEvent.Resync) {
                                        result.complete(EXPIRED_HISTORY);
                                    } else if (event instanceof WatchEvent.Change change) {
                                        lines.add(describe(change));
                                        if (event instanceof WatchEvent.Put put
                                                && put.value().equals(utf8(DECIDED))) {
                                            result.complete(List.copyOf(lines));
                                        }
                                    }
                                })) {
            return result.orTimeout(2, TimeUnit.MINUTES).join();
        }
    }

    private static String describe(WatchEvent.Change change) {
        return "%s %s version=%d%s"
                .formatted(
                        change.getClass().getSimpleName(),
                        text(change.key()),
                        change.version(),
                        change instanceof WatchEvent.Put put ? " " + text(put.value()) : "");
    }

    static List<String> ofEtcd(EtcdGateway etcd) {
        List<String> lines = new ArrayList<>();
        for (String directory : List.of("first", "second", "pending")) {
            JsonObject counted =
                    etcd.call(
                            "kv/range",
                            "{" + EtcdGateway.below(directory) + ",\"count_only\":true}");
            lines.add(directory + " count=" + counted.get("count"));
        }
        String range = "{" + EtcdGateway.below("k") + ",\"revision\":%d}";
        JsonObject current = etcd.call("kv/range", range.formatted(0));
        lines.add("revision " + EtcdGateway.revisionOf(current));
        addEntries(lines, "now", current);
        lines.add("at 2: " + etcd.send("kv/range", range.formatted(2)).join().get("message"));
        addEntries(lines, "at 3", etcd.call("kv/range", range.formatted(3)));
        lines.add("leases " + array(etcd.call("lease/leases", "{}"), "leases"));
        lines.add("users " + array(etcd.send("auth/user/list", "{}").join(), "users"));
        return lines;
    }

    private static void addEntries(List<String> lines, String label, JsonObject response) {
        for (var element : array(response, "kvs")) {
            JsonObject entry = element.getAsJsonObject();
            if (entry.has("value")) {
                entry.addProperty("value", text(utf8(entry.get("value").getAsString())));
            }
            lines.add(label + ": " + entry);
        }
    }

    private static JsonArray array(JsonObject response, String name) {
        return response.has(name) ? response.getAsJsonArray(name) : new JsonArray();
    }

    private static String text(Bytes bytes) {
        byte[] array = bytes.toByteArray();
        if (array.length > 100) {
            return "(%d bytes, hash %x)".formatted(array.length, Arrays.hashCode(array));
        }
        String text = string(bytes);
        return text.matches("[ -~]*") ? "'" + text + "'" : "0x" + HexFormat.of().formatHex(array);
    }

    static String string(Bytes bytes) {
        return new String(bytes.toByteArray(), StandardCharsets.UTF_8);
    }
}
