package io.flaredb.node;

import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Files;
import java.nio.file.Path;

/** The data directory of a node, which contains the directories {@code pd} and {@code store}. */
public record NodeDirectory(Path path) {
    public Path pd() {
        return path.resolve("pd");
    }

    public Path store() {
        return path.resolve("store");
    }

    /** Returns whether either subdirectory exists. */
    public boolean hasData() {
        return Files.exists(pd()) || Files.exists(store());
    }

    /** Rejects a directory that has another layout, in which the node would not find the data. */
    public void checkLayout() {
        if (DataDirectory.isDataDirectory(path)) {
            throw unusable(
                    "belongs to a standalone PD or store; start it with 'flaredb pd' or 'flaredb server', or move it to the subdirectory pd or store of a new directory");
        }
        if (!hasData()) {
            DataDirectory.checkUsable(path);
        }
    }

    DataDirectoryUnusableException unusable(String reason) {
        return new DataDirectoryUnusableException("data directory " + path + " " + reason, null);
    }
}
