package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.PrometheusServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs a real Prometheus with etcd's alert for a lost leader against three nodes. */
@Tag("full")
class EtcdAlertsIT {
    private static final String FIRING = "ALERTS{alertname='etcdNoLeader',alertstate='firing'}";

    @TempDir Path directory;

    @Test
    void alertFiresOnALeaderThatLosesItsQuorum() throws IOException {
        var _ = Prerequisites.program("prometheus");
        try (EtcdCluster cluster = new EtcdCluster(directory);
                PrometheusServer prometheus = startPrometheus(cluster)) {
            prometheus.awaitValue("sum(etcd_server_has_leader)", "3");
            prometheus.awaitValue("sum(etcd_server_is_leader)", "1");
            prometheus.awaitValue("absent(ALERTS)", "1");
            Node survivor = cluster.leader();

            cluster.killAllBut(survivor);
            prometheus.awaitValue(FIRING, "1");
            assertThat(prometheus.query("etcd_server_is_leader == 1")).isEmpty();
            System.out.println(prometheus.get("/api/v1/alerts"));
        }
    }

    private PrometheusServer startPrometheus(EtcdCluster cluster) throws IOException {
        Files.writeString(
                directory.resolve("rules.yml"),
                """
                groups:
                  - name: etcd
                    rules:
                      - {alert: etcdNoLeader, expr: 'etcd_server_has_leader{job=~".*etcd.*"} == 0', for: 3s}
                """);
        return new PrometheusServer(
                Files.writeString(
                        directory.resolve("prometheus.yml"),
                        """
                        global: {scrape_interval: 2s, evaluation_interval: 1s}
                        rule_files: [rules.yml]
                        scrape_configs:
                          - {job_name: etcd, static_configs: [{targets: ['%s']}]}
                        """
                                .formatted(String.join("', '", cluster.addresses()))));
    }
}
