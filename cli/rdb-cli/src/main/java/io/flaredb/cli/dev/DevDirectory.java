package io.flaredb.cli.dev;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.node.NodeDirectory;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The data directory of {@code flaredb dev}.
 *
 * <p>It contains either {@code pd} and {@code store} (single process), or {@code node-1}, {@code
 * node-2} and so on (with {@code --nodes}). Starting with the other layout is rejected, because the
 * existing data would not be found.
 */
record DevDirectory(Path path) {
    NodeDirectory singleProcess() {
        return new NodeDirectory(path);
    }

    /**
     * @param number starts at 1
     */
    Path node(int number) {
        return path.resolve("node-" + number);
    }

    /**
     * Checks that the directory can be used without {@code --nodes}.
     *
     * @throws CommandException if it belongs to several nodes, or to a standalone PD or store
     * @throws DataDirectoryUnusableException if it contains unrelated files
     */
    void checkSingleProcessLayout() {
        checkForForeignFiles();
        int existing = nodes();
        if (existing > 0) {
            throw needsNodes(Math.max(2, existing)); // a failed start may leave only node-1
        }
    }

    /**
     * Checks that the directory can be used with {@code --nodes}.
     *
     * @param nodes the number of nodes to run, which may exceed the previous number
     * @throws CommandException if it belongs to a single-process cluster, to more nodes, or to a
     *     standalone PD or store
     * @throws DataDirectoryUnusableException if it contains unrelated files
     */
    void checkMultiProcessLayout(int nodes) {
        checkForForeignFiles();
        if (singleProcess().hasData()) {
            throw unusable("belongs to a single-process cluster; start it without --nodes");
        }
        if (nodes() > nodes) {
            throw needsNodes(nodes());
        }
    }

    private void checkForForeignFiles() {
        if (DataDirectory.isDataDirectory(path)) {
            throw unusable(
                    "belongs to a standalone PD or store; start it with 'flaredb pd' or 'flaredb"
                            + " server'");
        }
        boolean hasLayout = singleProcess().hasData() || nodes() > 0;
        if (!hasLayout) {
            DataDirectory.checkUsable(path);
        }
    }

    /**
     * Returns the highest node number. Gaps are allowed: a node whose directory was lost starts
     * empty.
     */
    private int nodes() {
        int number = DevCommand.MAX_NODES;
        while (number > 0 && !Files.exists(node(number))) {
            number--;
        }
        return number;
    }

    private CommandException needsNodes(int nodes) {
        return unusable(
                "belongs to a cluster of " + nodes + " nodes; start it with --nodes " + nodes);
    }

    private CommandException unusable(String reason) {
        return new CommandException(
                ExitCode.FAILED,
                "data directory " + path + " " + reason + ", or use another --data-dir");
    }
}
