package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.net.HostAndPort;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/** Runs Debian's Patroni with two PostgreSQL servers against three nodes. */
@Tag("full")
@Isolated("CPU starvation would make Patroni's lease expire")
class PatroniIT {
    private static final Path POSTGRES_VERSIONS = Path.of("/usr/lib/postgresql");

    private record Member(FlareProcess patroni, HostAndPort postgres) implements AutoCloseable {
        @Override
        public void close() {
            patroni.close();
        }
    }

    @TempDir private Path directory;

    @Test
    void promotesTheReplicaAfterThePrimaryAndANodeHaveFailed() throws IOException {
        var _ = Prerequisites.program("patroni");
        if (!Files.isDirectory(POSTGRES_VERSIONS)) {
            Prerequisites.skipOrFail("PostgreSQL in " + POSTGRES_VERSIONS);
        }
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
        try (EtcdCluster cluster = new EtcdCluster(directory);
                Member first = start("first", cluster)) {
            try {
                awaitQuery(first, "select pg_is_in_recovery()", "f");
                query(first, "create table t as select 'replicated' as v");
                try (Member second = start("second", cluster)) {
                    awaitQuery(second, "select v, pg_is_in_recovery() from t", "replicated|t");

                    cluster.killLeader();
                    first.close();
                    killPostgres("first");

                    awaitQuery(second, "select v, pg_is_in_recovery() from t", "replicated|f");
                    assertThat(query(second, "insert into t values ('promoted')").exitCode())
                            .isZero();
                }
            } finally {
                killPostgres("first");
                killPostgres("second");
            }
        }
    }

    private Member start(String name, EtcdCluster cluster) throws IOException {
        String api = PortAllocator.address();
        String postgres = PortAllocator.address();
        Path programs;
        try (Stream<Path> versions = Files.list(POSTGRES_VERSIONS)) {
            programs = versions.max(Comparator.naturalOrder()).orElseThrow().resolve("bin");
        }
        String configuration =
                """
                scope: test
                name: %s
                restapi: {listen: "%s", connect_address: "%2$s"}
                etcd3: {hosts: "%s"}
                bootstrap:
                  dcs: {ttl: 20, loop_wait: 1, retry_timeout: 9}
                  initdb: [{auth: trust}, no-sync]
                postgresql:
                  listen: "%s"
                  connect_address: "%4$s"
                  data_dir: "%s"
                  bin_dir: "%s"
                  pgpass: "%5$s.pgpass"
                  parameters: {unix_socket_directories: "", shared_buffers: 16MB}
                  authentication:
                    superuser: {username: postgres, password: test}
                    replication: {username: replicator, password: test}
                watchdog: {mode: "off"}
                """
                        .formatted(
                                name,
                                api,
                                String.join(",", cluster.addresses()),
                                postgres,
                                directory.resolve(name),
                                programs);
        List<String> command = new ArrayList<>();
        if (System.getProperty("user.name").equals("root")) { // PostgreSQL does not run as root
            command.addAll(
                    List.of("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"));
        }
        command.addAll(List.of("env", "--chdir=" + directory, "patroni"));
        command.add(Files.writeString(directory.resolve(name + ".yml"), configuration).toString());
        return new Member(FlareProcess.start(command, Map.of()), HostAndPort.parse(postgres));
    }

    /** Patroni detaches the server, so it is not among Patroni's child processes. */
    private void killPostgres(String name) throws IOException {
        Path pidFile = directory.resolve(name).resolve("postmaster.pid");
        if (Files.exists(pidFile)) {
            ProcessHandle.of(Long.parseLong(Files.readAllLines(pidFile).getFirst()))
                    .ifPresent(server ->
                            Stream.concat(server.descendants(), Stream.of(server))
                                    .toList()
                                    .forEach(ProcessHandle::destroyForcibly));
            Files.delete(pidFile);
        }
    }

    @CanIgnoreReturnValue
    private static ProcessResult query(Member member, String sql) {
        String url = "postgresql://postgres@" + member.postgres() + "/postgres";
        return FlareProcess.start(
                        List.of("psql", "--no-align", "--tuples-only", "--command=" + sql, url),
                        Map.of())
                .awaitExit();
    }

    private static void awaitQuery(Member member, String sql, String expected) {
        await().atMost(FlareProcess.DEADLINE)
                .pollInterval(Duration.ofMillis(500))
                .untilAsserted(() ->
                        assertThat(query(member, sql).stdout().strip())
                                .as("%s", member.patroni())
                                .isEqualTo(expected));
    }
}
