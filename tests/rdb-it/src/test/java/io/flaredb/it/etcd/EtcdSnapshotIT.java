package io.flaredb.it.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Lists;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Moves data and users from the {@code etcd} on the path to FlareDB and back, with snapshot files.
 */
class EtcdSnapshotIT {
    private static final long LEASE = 7;

    @TempDir Path directory;

    @Test
    void movesFromEtcdAndBack() throws IOException {
        String pd = PortAllocator.address();
        try (EtcdEndpoint flaredb = EtcdEndpoint.flaredb(directory, pd);
                EtcdEndpoint source = EtcdEndpoint.etcd(directory)) {
            source.awaitVersion();
            LeaseGrpc.newBlockingStub(source.channel())
                    .leaseGrant(LeaseGrantRequest.newBuilder().setID(LEASE).setTTL(600).build());
            fill(source, 1);
            compact(source);
            fill(source, 2);
            etcdctl(source, "del", "--prefix", "key1");
            Path saved = save(source);
            flaredb.awaitVersion();

            byte[] damaged = Files.readAllBytes(saved);
            damaged[damaged.length / 2] ^= 1;
            ProcessResult refused =
                    importFile(pd, Files.write(directory.resolve("damaged"), damaged));
            assertThat(refused.exitCode()).isOne();
            assertThat(refused.stderr()).contains("hash does not match");
            try (EtcdEndpoint empty = restore(save(flaredb), "empty")) {
                assertSameKeys(empty, flaredb);
            }

            succeed(importFile(pd, saved));
            assertSameKeys(flaredb, source);
            assertThat(offline("status", "-w=json", save(flaredb).toString()))
                    .contains("\"revision\":" + all(source).getHeader().getRevision() + ",");

            fill(flaredb, 3);
            etcdctl(flaredb, "del", "--prefix", "key2");
            try (EtcdEndpoint back = restore(save(flaredb), "back")) {
                assertSameKeys(back, flaredb);
                assertThat(etcdctl(back, "lease", "timetolive", "" + LEASE)).contains("TTL(600s)");
                for (EtcdEndpoint each : List.of(back, flaredb)) {
                    fill(each, 4);
                    etcdctl(each, "lease", "revoke", "" + LEASE);
                }
                compact(back);
                offline("status", save(back).toString()); // checks the trees
                etcdctl(back, "defrag");
            }
            try (EtcdEndpoint restarted = EtcdEndpoint.etcd(directory.resolve("back"))) {
                assertSameKeys(restarted, flaredb);
            }
        }
    }

    @Test
    void usersKeepTheirPasswordsAndPermissionsOnThreeNodesAndBack() throws IOException {
        try (EtcdEndpoint source = EtcdEndpoint.etcd(directory);
                EtcdCluster cluster = new EtcdCluster(directory, null, List.of("--insecure"))) {
            source.awaitVersion();
            for (String command :
                    List.of(
                            "user add root:r",
                            "user grant-role root root",
                            "role add app",
                            "role grant-permission app --prefix readwrite app/",
                            "role grant-permission app read shared",
                            "user add app:a",
                            "user grant-role app app",
                            "user add idle:i",
                            "user add certificate --no-password",
                            "auth enable")) {
                etcdctl(source, command.split(" ", -1));
            }
            assertPermissions(source.address());

            ProcessResult imported =
                    FlareProcess.start(
                                    Installation.flaredb(
                                            "etcd",
                                            "import",
                                            "--endpoints=" + cluster.endpoints(),
                                            "--from=http://" + source.address(),
                                            "--from-user=root"),
                                    Map.of("FLAREDB_FROM_PASSWORD", "r"))
                            .awaitExit();
            assertThat(succeed(imported)).contains("4 users, 1 roles; authentication is enabled");
            cluster.addresses().forEach(EtcdSnapshotIT::assertPermissions);

            String node = cluster.addresses().getFirst();
            Path file = directory.resolve("back.db");
            succeed(etcdctl(node, "--user=root:r", "user", "add", "new:n"));
            succeed(etcdctl(node, "--user=root:r", "user", "grant-role", "new", "app"));
            succeed(etcdctl(node, "--user=root:r", "snapshot", "save", file.toString()));
            try (EtcdEndpoint back = restore(file, "back")) {
                // This waits for the server. Status needs a user in newer versions.
                etcdctl(back, "--user=new:n", "put", "app/new", "");
                assertPermissions(back.address());
            }
        }
    }

    private static void assertPermissions(String address) {
        String denied = "permission denied";
        Map.of(
                        "put app/a 1", "user name is empty",
                        "--user=app:wrong put app/a 1", "authentication failed",
                        "--user=app:a put app/a 1", "OK",
                        "--user=app:a get shared -w=json", "revision",
                        "--user=app:a put shared 1", denied,
                        "--user=app:a get other", denied,
                        "--user=app:a user list", denied,
                        "--user=idle:i get app/a", denied,
                        "--user=root:r put other 1", "OK",
                        "--user=root:r user get certificate", "User: certificate")
                .forEach((command, expected) -> {
                    ProcessResult result = etcdctl(address, command.split(" ", -1));
                    assertThat(result.stdout() + result.stderr())
                            .as("%s on %s", command, address)
                            .contains(expected);
                });
    }

    /** Writes enough for overflow pages and for two levels of branches. */
    private static void fill(EtcdEndpoint server, int round) {
        Random random = new Random(round);
        for (int group = 0; group < 10; group++) {
            var txn = TxnRequest.newBuilder();
            for (int i = 0; i < 100; i += 1 + random.nextInt(2)) {
                txn.addSuccessBuilder()
                        .getRequestPutBuilder()
                        .setKey(copyFromUtf8("key" + i + "/" + group))
                        .setValue(copyFromUtf8("v".repeat(random.nextInt(1 << random.nextInt(16)))))
                        .setLease(random.nextBoolean() ? LEASE : 0);
            }
            KVGrpc.newBlockingStub(server.channel()).txn(txn.build());
        }
    }

    private static void compact(EtcdEndpoint server) {
        etcdctl(server, "compact", "--physical", "" + all(server).getHeader().getRevision());
    }

    private Path save(EtcdEndpoint server) throws IOException {
        Path file = Files.createTempFile(directory, "snapshot", ".db");
        etcdctl(server, "snapshot", "save", file.toString());
        return file;
    }

    private EtcdEndpoint restore(Path file, String name) {
        Path parent = directory.resolve(name);
        offline("restore", file.toString(), "--data-dir=" + parent.resolve("etcd"));
        return EtcdEndpoint.etcd(parent);
    }

    private static ProcessResult importFile(String pd, Path file) {
        return FlareProcess.flaredb("etcd", "import", "--endpoints=" + pd, "--from=" + file)
                .awaitExit();
    }

    private static void assertSameKeys(EtcdEndpoint copy, EtcdEndpoint original) {
        copy.awaitVersion();
        RangeResponse actual = all(copy);
        RangeResponse expected = all(original);
        assertThat(actual.getHeader().getRevision()).isEqualTo(expected.getHeader().getRevision());
        assertThat(actual.getKvsList().equals(expected.getKvsList()))
                .as("the keys are equal")
                .isTrue();
    }

    private static RangeResponse all(EtcdEndpoint server) {
        return KVGrpc.newBlockingStub(server.channel())
                .range(
                        RangeRequest.newBuilder()
                                .setKey(copyFromUtf8("\0"))
                                .setRangeEnd(copyFromUtf8("\0"))
                                .build());
    }

    @CanIgnoreReturnValue
    private static String etcdctl(EtcdEndpoint server, String... arguments) {
        return succeed(etcdctl(server.address(), arguments));
    }

    private static ProcessResult etcdctl(String address, String... arguments) {
        return FlareProcess.start(
                        Lists.asList(Prerequisites.program("etcdctl"), arguments),
                        Map.of(
                                "ETCDCTL_ENDPOINTS",
                                address,
                                "ETCDCTL_DIAL_TIMEOUT",
                                "1m",
                                "ETCDCTL_COMMAND_TIMEOUT",
                                "1m"))
                .awaitExit();
    }

    /** Runs a subcommand of {@code snapshot} that etcd 3.6 has left only in {@code etcdutl}. */
    @CanIgnoreReturnValue
    private static String offline(String... arguments) {
        Path etcdctl = Path.of(Prerequisites.program("etcdctl"));
        Path etcdutl = etcdctl.resolveSibling("etcdutl");
        String tool = (Files.exists(etcdutl) ? etcdutl : etcdctl).toString();
        return succeed(
                FlareProcess.start(Lists.asList(tool, "snapshot", arguments), Map.of())
                        .awaitExit());
    }

    @CanIgnoreReturnValue
    private static String succeed(ProcessResult result) {
        assertThat(result.exitCode()).as("%s", result).isZero();
        return result.stdout();
    }
}
