package io.flaredb.rpc.poll;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CpuQuotaTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    0::/                    | cpu.max                  | 200000 100000 | true
                    0::/                    | cpu.max                  | max 100000    | false
                    0::/slice/own           | slice/own/cpu.max        | 50000 100000  | true
                    0::/slice/own           | slice/cpu.max            | 50000 100000  | true
                    0::/slice/own           | slice/other/cpu.max      | 50000 100000  | false
                    0::/slice/a:b           | slice/a:b/cpu.max        | 50000 100000  | true
                    4:cpu,cpuacct:/docker/1 | cpu/cpu.cfs_quota_us     | 200000        | true
                    4:cpu:/own              | cpu/own/cpu.cfs_quota_us | -1            | false
                    4:cpuset:/own           | cpu/own/cpu.cfs_quota_us | 200000        | false
                    nonsense                | cpu.max                  | 200000 100000 | false
                    """)
    void detectsQuotaOnCgroupOrAncestor(
            String group, String file, String text, boolean isSet, @TempDir Path root)
            throws IOException {
        write(root.resolve("proc/self/cgroup"), "9:memory:/other\n" + group);
        write(root.resolve("sys/fs/cgroup").resolve(file), text);

        assertThat(CpuQuota.isSet(root)).isEqualTo(isSet);
    }

    @Test
    void detectsNoQuotaWithoutCgroups(@TempDir Path root) {
        assertThat(CpuQuota.isSet(root)).isFalse();
    }

    private static void write(Path file, String text) throws IOException {
        Files.createDirectories(file.getParent());
        Files.writeString(file, text + "\n");
    }
}
