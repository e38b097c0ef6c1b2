package io.flaredb.it.simulation.contract;

import java.nio.file.Path;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class JRaftContractTest extends RaftContract {
    @Override
    RaftDriver newDriver(Path directory) {
        return new JRaftDriver(directory);
    }
}
