package io.flaredb.cli.logging;

import io.flaredb.storage.datadir.DataDirectory;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options of a server's log and audit log. */
public final class LogOptions {
    @Option(
            names = "--log-level",
            paramLabel = "LEVEL",
            order = 100,
            defaultValue = "info",
            description =
                    "Level of the log on stderr: off, error, warn, info or debug. Default: info.")
    private LogLevel level;

    @Option(
            names = "--log-format",
            paramLabel = "FORMAT",
            order = 101,
            defaultValue = "text",
            description = "Format of the log on stderr: text or json. Default: text.")
    private LogFormat format;

    @Option(
            names = "--audit-log",
            paramLabel = "FILE",
            order = 102,
            description =
                    "File for denied requests and administrative actions, as JSON lines. It is rotated"
                            + " at 16 MiB, and four older files are kept. Default: audit/audit.log in the data"
                            + " directory.")
    private @Nullable Path auditLog;

    /**
     * Checks that the audit log can be written.
     *
     * @throws io.flaredb.cli.output.CommandException if it cannot
     */
    public void check() {
        if (auditLog != null) {
            AuditFile.checkWritable(auditLog);
        }
    }

    /** Starts the log and the audit log. The caller must close the result. */
    public ServerLog start(PrintStream err, Path dataDir) {
        Path defaultAuditLog = dataDir.resolve(DataDirectory.AUDIT).resolve("audit.log");
        return new ServerLog(level, format, err, auditLog == null ? defaultAuditLog : auditLog);
    }

    /** Returns whether stderr is a stream of JSON lines, which plain text would corrupt. */
    public boolean isJson() {
        return format == LogFormat.JSON;
    }

    /** Returns the arguments that give a child process an audit log of its own. */
    public List<String> auditArguments(String child) {
        return auditLog == null ? List.of() : List.of("--audit-log=" + auditLog + "." + child);
    }
}
