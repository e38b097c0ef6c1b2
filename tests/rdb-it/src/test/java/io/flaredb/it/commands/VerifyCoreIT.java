package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Runs {@code scripts/verify-core.sh}, the end-to-end check of a build. */
class VerifyCoreIT {
    @Test
    void succeeds() {
        String script = Installation.root().resolve("scripts/verify-core.sh").toString();
        ProcessResult finished = FlareProcess.start(List.of(script), Map.of()).awaitExit();

        assertThat(finished.exitCode()).as(finished.toString()).isZero();
    }
}
