package io.flaredb.it.history.file;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.checker.CheckReport;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.checker.LinearizabilityChecker;
import io.flaredb.it.history.model.EtcdRegister;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;

/**
 * Checks Jepsen histories of etcd against the verdicts of the Porcupine checker. The histories are
 * not part of this repository, so the test is skipped unless they are beside the checkout.
 */
class RecordedHistoriesTest {
    @Test
    void agreesWithKnownVerdicts() throws IOException {
        Path directory = Installation.root().resolveSibling("shared/histories");
        assumeTrue(Files.isDirectory(directory), "no recorded histories in " + directory);
        Map<String, Verdict> expected = new LinkedHashMap<>();
        Map<String, Verdict> found = new LinkedHashMap<>();
        for (String line :
                Files.readAllLines(directory.resolve("verdicts.csv")).stream().skip(1).toList()) {
            String[] fields = line.split(",", 2);
            expected.put(
                    fields[0],
                    Boolean.parseBoolean(fields[1]) ? Verdict.LINEARIZABLE : Verdict.VIOLATION);
            found.put(fields[0], check(directory.resolve(fields[0])).verdict());
        }

        assertThat(expected).isNotEmpty().containsValues(Verdict.LINEARIZABLE, Verdict.VIOLATION);
        assertThat(found).isEqualTo(expected);
    }

    private static CheckReport check(Path log) throws IOException {
        return new LinearizabilityChecker<>(new EtcdRegister(), CheckLimits.DEFAULT)
                .check(JepsenLog.parse(Files.readAllLines(log)));
    }
}
