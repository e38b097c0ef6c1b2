package io.flaredb.cli.node;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Files;
import java.nio.file.Path;

/** The data directory of a node, which contains the directories {@code pd} and {@code store}. */
record NodeDirectory(Path path) {
    Path pd() {
        return path.resolve("pd");
    }

    Path store() {
        return path.resolve("store");
    }

    /** Rejects a directory that has another layout, in which the node would not find the data. */
    void checkLayout() {
        if (DataDirectory.isDataDirectory(path)) {
            throw unusable(
                    "belongs to a standalone PD or store; start it with 'flaredb pd' or 'flaredb server', or move it to the subdirectory pd or store of a new directory");
        }
        if (!Files.exists(pd()) && !Files.exists(store())) {
            DataDirectory.checkUsable(path);
        }
    }

    CommandException unusable(String reason) {
        return new CommandException(ExitCode.FAILED, "data directory " + path + " " + reason);
    }
}
