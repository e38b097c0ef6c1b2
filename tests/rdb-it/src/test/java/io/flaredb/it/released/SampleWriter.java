package io.flaredb.it.released;

import static io.flaredb.bytes.Bytes.utf8;
import static java.util.stream.Collectors.joining;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.watch.Watch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/**
 * Fills a cluster with every kind of stored data. {@code scripts/write-directory-sample.sh} runs
 * this source file with the libraries of the release that writes a sample.
 */
final class SampleWriter {
    private static final Duration LONGEST_TTL = Duration.ofDays(3650);
    private static final int KEYS_PER_TXN = 125;

    private final FlareDb db;
    private final EtcdGateway etcd;

    private SampleWriter(FlareDb db, EtcdGateway etcd) {
        this.db = db;
        this.etcd = etcd;
    }

    /** The arguments are the endpoints, the etcd address, the phase and the sample's directory. */
    static void main(String[] arguments) throws IOException {
        var options = FlareDbOptions.defaults().withTimeout(Duration.ofMinutes(1));
        try (FlareDb db = FlareDb.connect(arguments[0], options);
                EtcdGateway etcd = new EtcdGateway(arguments[1])) {
            SampleWriter writer = new SampleWriter(db, etcd);
            switch (arguments[2]) {
                case "flushed" -> {
                    writer.prepareCluster();
                    writer.write("flushed");
                    // Enough keys that their deletion outlasts a transaction.
                    writer.fill("pending", db.cluster().stores().size() == 1 ? 8_000 : 20_000);
                }
                case "logged" -> {
                    writer.write("logged");
                    writer.crashDuringTransactionAndLargeWrite();
                }
                case "describe" -> {
                    Path sample = Path.of(arguments[3]);
                    Files.write(sample.resolve("keys.txt"), SampleContents.ofStore(db));
                    Files.write(sample.resolve("history.txt"), SampleContents.ofHistory(db));
                    Files.write(sample.resolve("etcd.txt"), SampleContents.ofEtcd(etcd));
                }
                default -> throw new IllegalArgumentException("unknown phase " + arguments[2]);
            }
        }
    }

    private void prepareCluster() {
        db.cluster().pauseScheduler("balance-leaders"); // One node coordinates all transactions.
        db.cluster().pauseScheduler("merge");
        db.cluster().splitRegion(utf8("m"));
        try (Watch watch = db.watches().watch(SampleContents.WATCHED, _ -> {})) {
            db.raw().put(SampleContents.CURSOR, utf8(watch.cursor().toString()));
        }
        // Not every release has etcd's users.
        etcd.send("auth/user/add", "{\"name\":\"bob\",\"password\":\"secret\"}").join();
    }

    private void write(String phase) {
        // First, because splits and merges flush the data.
        long right = db.cluster().splitRegion(utf8("x" + phase));
        db.cluster().mergeRegions(right, db.cluster().splitRegion(utf8("x" + phase + "/")));
        writeKeys(phase + "/");
        writeLeases(phase + "/");
        commit(phase);
        db.cluster().protectPrefix(utf8(phase + "/protected/"));
        db.auth().createRole(phase);
        db.auth().grant(phase, Permission.READ, utf8(phase + "/"));
        db.auth().createUser(phase, phase);
        db.auth().createToken(phase);
        db.snapshot().close();
        writeEtcd(phase);
        db.raw().put(SampleContents.TIMESTAMP, utf8(Long.toString(db.tso().next())));
    }

    private void writeKeys(String prefix) {
        Bytes binary = Bytes.wrap(new byte[] {0, -1});
        db.raw().put(utf8(prefix + "\0é"), binary);
        db.raw()
                .batchPut(
                        Map.of(
                                utf8(prefix + "empty"), Bytes.EMPTY,
                                utf8(prefix + "deleted"), binary,
                                utf8(prefix + "range/1"), binary));
        db.raw().delete(utf8(prefix + "deleted"));
        db.raw().deleteRange(KeyRange.startingWith(utf8(prefix + "range/")));

        long version = db.cas().put(utf8(prefix + "swapped"), utf8("1"));
        db.cas().put(utf8(prefix + "swapped"), version, utf8("2"));
        db.cas().put(utf8(prefix + "swapped"), version, utf8("conflict"));
        db.cas().put(utf8(prefix + "large"), utf8("x".repeat(1 << 20)));
        db.cas().put(utf8(prefix + "expiring"), binary, Expiry.after(LONGEST_TTL));
        db.cas().increment(utf8(prefix + "counter"), 42);
        db.cas()
                .batch(
                        List.of(
                                CasOperation.swap(utf8(prefix + "batched"), 0, binary),
                                CasOperation.swap(utf8(prefix + "range/1"), 0, binary)));
        db.cas().deleteRange(KeyRange.startingWith(utf8(prefix + "range/")));
        Bytes deleted = utf8(prefix + "deleted");
        db.cas().delete(deleted, db.cas().put(deleted, binary));
    }

    private void writeLeases(String prefix) {
        LeaseId kept = db.leases().grantUnmanaged(LONGEST_TTL);
        db.cas().put(utf8(prefix + "leased"), utf8("kept"), Expiry.lease(kept));
        db.cas().put(utf8("n/" + prefix + "leased"), utf8("kept"), Expiry.lease(kept));
        db.leases().renew(kept);
        LeaseId revoked = db.leases().grantUnmanaged(LONGEST_TTL);
        db.cas().put(utf8(prefix + "revoked"), utf8("gone"), Expiry.lease(revoked));
        db.leases().revoke(revoked);
    }

    private void commit(String value) {
        db.transaction(transaction -> {
            transaction.put(SampleContents.FIRST_ACCOUNT, utf8(value));
            transaction.put(SampleContents.SECOND_ACCOUNT, utf8(value));
            return value;
        });
    }

    private void writeEtcd(String phase) {
        etcd.put("k/" + phase, "swept");
        long revision = etcd.put("k/" + phase, "superseded");
        if (phase.equals("flushed")) {
            etcd.call("kv/compaction", "{\"revision\":" + revision + ",\"physical\":true}");
        }
        etcd.put("k/" + phase, "current");
        etcd.put("k/large", phase.repeat(2_000));
        String lease =
                etcd.call("lease/grant", "{\"TTL\":" + LONGEST_TTL.toSeconds() + "}")
                        .get("ID")
                        .getAsString();
        etcd.call(
                "kv/put",
                "{%s,\"lease\":\"%s\"}"
                        .formatted(EtcdGateway.entry("k/leased/" + phase, ""), lease));
        // The second large write follows the first immediately, so that it has to wait.
        fill("first", 2_500);
        fill("second", 2_500);
        etcd.call("kv/deleterange", "{" + EtcdGateway.below("first") + "}");
        var second = etcd.send("kv/deleterange", "{" + EtcdGateway.below("second") + "}");
        for (int i = 0; i < 5; i++) {
            etcd.put("k/meanwhile/" + phase + i, "");
        }
        second.join();
    }

    private void fill(String directory, int keys) {
        for (int start = 0; start < keys; start += KEYS_PER_TXN) {
            String puts =
                    IntStream.range(start, start + KEYS_PER_TXN)
                            .mapToObj(key -> EtcdGateway.entry(directory + "/" + key, ""))
                            .collect(joining("}},{\"request_put\":{"));
            etcd.call("kv/txn", "{\"success\":[{\"request_put\":{" + puts + "}}]}");
        }
    }

    /** The server halts when it has decided the third transaction of this phase. */
    private void crashDuringTransactionAndLargeWrite() {
        commit("second");
        long revision = etcd.put("k/probe", "");
        var delete = etcd.send("kv/deleterange", "{" + EtcdGateway.below("pending") + "}");
        while (etcd.put("k/probe", "") == ++revision) {
            Thread.onSpinWait(); // until the delete has taken a revision
        }
        var _ = CompletableFuture.runAsync(() -> commit(SampleContents.DECIDED));
        if (delete.handle((response, _) -> response != null && !response.has("code")).join()) {
            throw new IllegalStateException("the delete ended before the crash; try again");
        }
        Runtime.getRuntime().halt(0);
    }
}
