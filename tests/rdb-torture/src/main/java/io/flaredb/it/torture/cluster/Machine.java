package io.flaredb.it.torture.cluster;

import io.flaredb.it.fault.DiskErrors;
import io.flaredb.it.fault.FakeClock;
import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.PowerLoss.LostData;
import io.flaredb.it.fault.SmallDisk;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.Node;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.random.RandomGenerator;

/**
 * A node process together with its fault-injectable hardware.
 *
 * <p>Confined to the main thread of the run, except for {@link #hasCorruptData}.
 */
public final class Machine implements AutoCloseable {
    private final int number;
    private final Node node;
    private final Hardware hardware;
    private final List<Path> corruptFiles = new CopyOnWriteArrayList<>();
    private volatile boolean justCorrupted; // like damaged, also read by workload threads
    private boolean mayExit;
    private boolean lost;

    /** The fault injectors of a machine. Each is present only if the run uses its fault type. */
    record Hardware(
            Optional<SyncWatch> watch,
            Optional<FakeClock> clock,
            Optional<DiskErrors> diskErrors,
            Optional<SmallDisk> disk) {}

    /**
     * Creates a machine.
     *
     * @param number its index in the test network, from 0
     */
    Machine(int number, Node node, Hardware hardware) {
        this.number = number;
        this.node = node;
        this.hardware = hardware;
    }

    public int number() {
        return number;
    }

    public Node node() {
        return node;
    }

    public boolean isStarted() {
        return node.isStarted();
    }

    /** Returns whether the process is alive, even if paused. */
    public boolean isRunning() {
        return node.isRunning();
    }

    /** Discards data that was not synced. The process must have been killed. */
    public LostData losePower(PowerLoss loss, RandomGenerator random) throws IOException {
        return loss.simulate(node.spec().data(), hardware.watch().orElseThrow(), random);
    }

    public FakeClock clock() {
        return hardware.clock().orElseThrow();
    }

    public boolean hasFakeClock() {
        return hardware.clock().isPresent();
    }

    public DiskErrors diskErrors() {
        return hardware.diskErrors().orElseThrow();
    }

    /** Returns the size-limited disk. */
    public SmallDisk disk() {
        return hardware.disk().orElseThrow();
    }

    /** Allows the process to exit by itself until the cluster has recovered. */
    public void allowExit() {
        mayExit = true;
    }

    /**
     * Records that a file was corrupted. While the file exists, the process may fail to start or
     * exit at any time, because it may read the corrupt bytes much later.
     */
    public void markCorrupt(Path file) {
        corruptFiles.add(file);
        justCorrupted = true;
    }

    public boolean mayExit() {
        return mayExit || hasCorruptData();
    }

    /** Returns whether the machine may still have corrupt files. */
    public boolean hasCorruptData() {
        return justCorrupted || corruptFiles.stream().anyMatch(Files::exists);
    }

    /** Stops the process and deletes its data. */
    public void wipe() {
        node.close();
        node.wipe();
        corruptFiles.clear(); // new files may reuse the names
        justCorrupted = false;
    }

    /** Sets whether the machine must stay down until the cluster has repaired itself without it. */
    public void setLost(boolean value) {
        lost = value;
    }

    public boolean isLost() {
        return lost;
    }

    public String address() {
        return node.spec().address();
    }

    public void markRecovered() {
        mayExit = false;
        justCorrupted = false;
    }

    /** Copies the data off the temporary disk for later inspection. The process must be stopped. */
    void keepData() {
        hardware.disk().ifPresent(SmallDisk::preserveFiles);
    }

    @Override
    public void close() {
        node.close();
        hardware.disk().ifPresent(SmallDisk::close);
    }

    @Override
    public String toString() {
        return node.name();
    }
}
