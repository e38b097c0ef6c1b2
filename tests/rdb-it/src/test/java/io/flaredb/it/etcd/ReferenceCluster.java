package io.flaredb.it.etcd;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.testlog.PortAllocator;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Three members of the {@code etcd} on the path. */
final class ReferenceCluster implements AutoCloseable {
    private final List<String> addresses =
            Stream.generate(PortAllocator::address).limit(3).toList();
    private final List<String> peerUrls =
            addresses.stream().map(_ -> "http://" + PortAllocator.address()).toList();
    private final Map<Integer, FlareProcess> running = new HashMap<>();
    private final Path directory;

    ReferenceCluster(Path directory) {
        this.directory = directory;
        restartAll();
    }

    List<String> addresses() {
        return addresses;
    }

    void start(int index) {
        running.put(
                index,
                FlareProcess.start(
                        List.of(
                                Prerequisites.program("etcd"),
                                "--name=" + index,
                                "--data-dir=" + directory.resolve("etcd-" + index),
                                "--listen-client-urls=http://" + addresses.get(index),
                                "--advertise-client-urls=http://" + addresses.get(index),
                                "--listen-peer-urls=" + peerUrls.get(index),
                                "--initial-advertise-peer-urls=" + peerUrls.get(index),
                                "--initial-cluster=0=%s,1=%s,2=%s"
                                        .formatted(
                                                peerUrls.get(0), peerUrls.get(1), peerUrls.get(2))),
                        Map.of()));
    }

    void kill(int index) {
        Objects.requireNonNull(running.remove(index)).close();
    }

    void restartAll() {
        close();
        IntStream.range(0, addresses.size()).forEach(this::start);
    }

    @Override
    public void close() {
        running.values().forEach(FlareProcess::close);
    }
}
