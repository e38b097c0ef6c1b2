package io.flaredb.compare.system;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Queries the version of an external program. */
final class ProgramVersion {
    private ProgramVersion() {}

    /**
     * Runs a version command.
     *
     * @return the first line of its output, or empty if there is none or the command cannot be run
     */
    static Optional<String> of(List<String> command, Map<String, String> environment) {
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().putAll(environment);
        builder.redirectError(ProcessBuilder.Redirect.DISCARD);
        try {
            Process process = builder.start();
            process.getOutputStream().close();
            try (BufferedReader out =
                    new BufferedReader(
                            new InputStreamReader(
                                    process.getInputStream(), StandardCharsets.UTF_8))) {
                return out.lines().toList().stream().findFirst();
            }
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
