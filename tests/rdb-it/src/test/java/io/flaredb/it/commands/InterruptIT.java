package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Tests Ctrl-C while a shell script waits for a {@code flaredb} command. */
class InterruptIT {
    @Test
    void sigintAlsoTerminatesTheCallingScript() throws IOException {
        // Use a new process group and default SIGINT handling, as an interactive shell would.
        List<String> command =
                new ArrayList<>(
                        List.of(Prerequisites.program("setsid"), "env", "--default-signal=INT"));
        command.addAll(List.of("bash", "-c", "\"$@\"; echo continued", "bash"));
        try (ServerSocket unresponsivePd =
                new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            unresponsivePd.setSoTimeout((int) FlareProcess.DEADLINE.toMillis());
            String pd = "127.0.0.1:" + unresponsivePd.getLocalPort();
            command.addAll(
                    Installation.flaredb("--endpoints", pd, "--timeout", "10m", "raw", "get", "k"));
            try (FlareProcess script = FlareProcess.start(command, Map.of());
                    Socket connection = unresponsivePd.accept()) {
                script.interruptGroup();

                ProcessResult finished = script.awaitExit();

                assertThat(connection.isConnected()).isTrue();
                assertThat(finished).isEqualTo(new ProcessResult(130, "", ""));
            }
        }
    }
}
