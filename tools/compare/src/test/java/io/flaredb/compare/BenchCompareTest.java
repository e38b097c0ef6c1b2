package io.flaredb.compare;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BenchCompareTest {
    @TempDir Path directory;

    @ParameterizedTest
    @ValueSource(
            strings = {
                "--seconds=0",
                "--warm-up=-5",
                "--warm-up-limit=19",
                "--settle=-1",
                "--cold=-1",
                "--overload=0",
                "--overload=65537",
                "--nodes=8",
                "--clients=0",
                "--clients=10001",
                "--clients=4,4",
                "--in-flight=0",
                "--in-flight=64,0",
                "--in-flight=64,64",
                "--workloads=sing",
                "--workloads=put,put",
                "--systems=etcd,etcd",
                "--systems=mongo",
                "--regions=1",
                "--regions=1025",
                "--regions=4,4",
                "--data=/no/such",
                "--what"
            })
    void exitsWithTwoOnUsageError(String argument) {
        assertThat(run(argument)).isEqualTo(2);
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void failsWhenAllSystemsAreSkipped() {
        assertThat(run("--systems=etcd,redis")).isEqualTo(1); // Neither is installed.
        assertThat(directory).isEmptyDirectory();
    }

    private int run(String argument) {
        List<String> arguments = new ArrayList<>();
        arguments.add("--root=" + directory);
        arguments.add("--report=" + directory.resolve("report"));
        if (!argument.startsWith("--data")) {
            arguments.add("--data=" + directory);
        }
        arguments.add(argument);
        return BenchCompare.execute(arguments.toArray(String[]::new));
    }
}
