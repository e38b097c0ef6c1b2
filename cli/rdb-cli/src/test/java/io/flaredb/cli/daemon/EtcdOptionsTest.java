package io.flaredb.cli.daemon;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.etcd.EtcdServerOptions;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.request.EtcdRequestLimits;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;

class EtcdOptionsTest {
    private static final class Flags {
        @Mixin EtcdOptions etcd = new EtcdOptions();
    }

    private static EtcdOptions parse(String flags) {
        EtcdOptions options =
                CommandLine.populateCommand(
                                new Flags(), ("--etcd-addr=h:1,b=h:5 " + flags).split(" "))
                        .etcd;
        options.check();
        return options;
    }

    @Test
    void eachKeySpaceHasItsOwnSettings() {
        EtcdOptions options =
                parse(
                        "--etcd-auto-compaction-mode=b=revision --etcd-auto-compaction-retention=0,b=7 --etcd-max-txn-ops=b=10000 --etcd-max-request-bytes=b=10485760 --etcd-advertise-client-url=b=https://[::1]:80");

        assertThat(options.optionsOf("default")).isEqualTo(EtcdServerOptions.DEFAULT);
        assertThat(options.optionsOf("b"))
                .isEqualTo(
                        new EtcdServerOptions(
                                null,
                                "https://[::1]:80",
                                new EtcdRequestLimits(10_000, 10 << 20),
                                Retention.newBuilder().setRevisions(7).build()));
        assertThat(options.arguments(first -> first.withPort(first.port() + 1)))
                .hasSize(6)
                .contains(
                        "--etcd-addr=h:2,b=h:6",
                        "--etcd-advertise-client-url=b=https://[::1]:81",
                        "--etcd-max-txn-ops=b=10000");
    }

    @ParameterizedTest
    @CsvSource({"2, 7200", "1h30m, 5400", "5m0s, 300", "0.5h, 1800", "1.5m, 90", "5000ms, 5"})
    void retentionHasEtcdsSyntax(String text, long seconds) {
        assertThat(
                        parse("--etcd-auto-compaction-retention=" + text)
                                .optionsOf("default")
                                .retention())
                .isEqualTo(Retention.newBuilder().setAgeMs(seconds * 1_000).build());
    }

    @ParameterizedTest
    @CsvSource({
        "auto-compaction-retention=-1, from 1s",
        "auto-compaction-mode=daily, periodic or revision",
        "max-request-bytes=33554432, between 1 and 12582912",
        "max-txn-ops=c=1, has only",
        "advertise-client-url=http://0.0.0.0:1, clients can reach"
    })
    void rejectsInvalidSettings(String flag, String message) {
        assertThatThrownBy(() -> parse("--etcd-" + flag)).hasMessageContaining(message);
    }
}
