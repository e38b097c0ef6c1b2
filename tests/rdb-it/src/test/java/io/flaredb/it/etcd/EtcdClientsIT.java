package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class EtcdClientsIT {
    private EtcdEndpoint server;

    @BeforeAll
    void start(@TempDir Path directory) {
        server = EtcdEndpoint.flaredb(directory);
        server.awaitVersion();
    }

    @AfterAll
    void stop() {
        server.close();
    }

    @Test
    void etcdctlPutsGetsAndRunsATransaction() {
        assertThat(etcdctl("put color red")).isEqualTo("OK");

        String txn = "txn <<END\nvalue(\"color\") = \"red\"\n\nput color blue\n\nget color\n\nEND";
        assertThat(etcdctl(txn)).startsWith("SUCCESS");
        assertThat(etcdctl(txn)).startsWith("FAILURE").endsWith("color\nblue");
        assertThat(etcdctl("get --prefix col")).isEqualTo("color\nblue");
    }

    @Test
    void etcdctlWatchesTheEndOfALease() {
        String lease = etcdctl("lease grant 600").split(" ")[1];
        etcdctl("put --lease " + lease + " service/a up");
        assertThat(etcdctl("lease keep-alive --once " + lease))
                .endsWith("keepalived with TTL(600)");
        assertThat(etcdctl("lease timetolive --keys " + lease))
                .contains("attached keys([service/a])");

        try (FlareProcess watch = start("watch --prefix --rev 1 service/")) {
            awaitOutput(watch, "PUT\nservice/a\nup");
            etcdctl("lease revoke " + lease);
            awaitOutput(watch, "DELETE\nservice/a");
        }
    }

    @Test
    void etcdctlHandsOverALockAndALeadership() {
        for (String command : List.of("lock mutex", "elect leader proposal")) {
            String prefix = command.split(" ")[1] + "/";
            try (FlareProcess first = start(command)) {
                awaitOutput(first, prefix);
                try (FlareProcess second = start(command)) {
                    await().atMost(FlareProcess.DEADLINE)
                            .until(() ->
                                    etcdctl("get --prefix --keys-only " + prefix)
                                                    .split("\\s+")
                                                    .length
                                            == 2);
                    assertThat(second.stdout()).isEmpty();

                    assertThat(first.terminate().exitCode()).isZero();

                    awaitOutput(second, prefix);
                }
            }
        }
    }

    @Test
    void jetcdUsesEveryService() {
        Path target = Installation.root().resolve("tests/rdb-jetcd-client/target");
        List<String> command =
                List.of(
                        Installation.java(),
                        Installation.DISABLE_C2,
                        "-cp",
                        target.resolve("classes") + ":" + target.resolve("lib/*"),
                        "io.flaredb.jetcd.JetcdProgram",
                        "http://" + server.address());

        assertThat(succeed(FlareProcess.start(command, Map.of())))
                .isEqualTo(
                        """
                        txn: true
                        txn: false
                        past: jetcd/a=1
                        keep-alive: 600
                        lock: true
                        leader: new
                        event: PUT jetcd/a=1
                        event: PUT jetcd/a=2
                        event: PUT jetcd/b=3
                        event: DELETE jetcd/b=
                        members: 1
                        version: 3.7.1\
                        """);
    }

    @CanIgnoreReturnValue
    private String etcdctl(String arguments) {
        return succeed(start(arguments));
    }

    private FlareProcess start(String arguments) {
        return FlareProcess.start(
                List.of(
                        "sh",
                        "-c",
                        "exec "
                                + Prerequisites.program("etcdctl")
                                + " --command-timeout=1m "
                                + arguments),
                Map.of("ETCDCTL_ENDPOINTS", server.address(), "ETCDCTL_DIAL_TIMEOUT", "1m"));
    }

    private static String succeed(FlareProcess process) {
        ProcessResult result = process.awaitExit();
        assertThat(result.exitCode()).as("%s", result).isZero();
        return result.stdout().strip();
    }

    private static void awaitOutput(FlareProcess process, String text) {
        await().atMost(FlareProcess.DEADLINE)
                .untilAsserted(() -> assertThat(process.stdout()).as("%s", process).contains(text));
    }
}
