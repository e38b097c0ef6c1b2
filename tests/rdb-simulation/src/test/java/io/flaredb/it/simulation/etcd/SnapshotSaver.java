package io.flaredb.it.simulation.etcd;

import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.common.collect.ImmutableList;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.snapshot.EtcdSnapshotReader;
import io.flaredb.it.simulation.world.World;
import io.grpc.Status;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Saves snapshot files, and compares what the production reader finds in them with the model. */
final class SnapshotSaver {
    /** A node reads its own replica only after it has waited longer than this for a leader. */
    private static final long MIN_RESCUE_NANOS = 4 * SECOND;

    private record Content(long revision, List<KeyValue> keys, Map<Long, Long> leaseTtls) {}

    private final World world;
    private final EtcdModel model;
    private final EtcdEndpoints endpoints;
    private final Path directory;
    private int running;

    SnapshotSaver(World world, EtcdModel model, EtcdEndpoints endpoints) {
        this.world = world;
        this.model = model;
        this.endpoints = endpoints;
        this.directory = world.newDirectory();
    }

    boolean isIdle() {
        return running == 0;
    }

    /**
     * Like an operator during an outage, saves the data of a replica that has no leader, if there
     * is one.
     */
    void rescue() {
        List<EtcdPort> survivors =
                endpoints.open().stream().filter(EtcdPort::isLeaderless).toList();
        if (!survivors.isEmpty()) {
            save(world.pick(survivors));
        }
    }

    void saveAnywhere() {
        endpoints.choose().thenAccept(this::save);
    }

    private void save(EtcdPort port) {
        EtcdModel.Mark sent = model.mark();
        long applied = port.appliedRevision();
        String name =
                "the snapshot from %s, which had applied revision %d,"
                        .formatted(port.process.host(), applied);
        endpoints.process.trace(name + " starts");
        ByteString.Output file = ByteString.newOutput();
        var call =
                endpoints.call(
                        port,
                        ModelCaller.ROOT,
                        MaintenanceGrpc.getSnapshotMethod(),
                        0,
                        response ->
                                file.write(
                                        response.getBlob().toByteArray(),
                                        0,
                                        response.getBlob().size()));
        call.send(SnapshotRequest.getDefaultInstance());
        call.halfClose();
        running++;
        endpoints.whenClosed(
                call,
                status -> {
                    running--;
                    endpoints.process.trace(name + " ends: " + Reply.of(status));
                    if (status.isOk()) {
                        check(name, read(file.toByteString()), applied, sent);
                    } else if (!isExpected(status)) {
                        world.fail(name + " fails with " + status);
                    }
                });
    }

    private static boolean isExpected(Status status) {
        return status.getCode() == Status.Code.ABORTED
                || EtcdEndpoints.isTransient(Reply.of(status));
    }

    private void check(String name, Content saved, long applied, EtcdModel.Mark sent) {
        boolean mayBeRescued = world.nowNanos() - sent.nanos() >= MIN_RESCUE_NANOS;
        world.reached(mayBeRescued ? "etcd snapshot saved in an outage" : "etcd snapshot saved");
        List<ModelState> candidates = mayBeRescued ? model.allStates() : model.statesSince(sent);
        if (saved.revision() < applied) {
            world.fail(name + " has only revision " + saved.revision());
        } else if (candidates.stream().map(SnapshotSaver::contentOf).noneMatch(saved::equals)) {
            world.fail(
                    "%s has revision %d, the leases %s and the keys %s, which the model never had during the call"
                            .formatted(
                                    name,
                                    saved.revision(),
                                    saved.leaseTtls(),
                                    saved.keys().stream().map(Reply::describe).toList()));
        }
    }

    /** A snapshot completes a pending write. */
    private static Content contentOf(ModelState state) {
        ModelRevision revision = Objects.requireNonNullElse(state.undecided(), state.current());
        Map<Long, Long> ttls = new TreeMap<>();
        state.leases().forEach((id, lease) -> ttls.put(id, lease.ttlSeconds()));
        return new Content(revision.number(), List.copyOf(revision.keys().values()), ttls);
    }

    private Content read(ByteString bytes) {
        try (var file =
                        FileChannel.open(
                                Files.write(directory.resolve("snapshot"), bytes.toByteArray()));
                var scratch =
                        FileChannel.open(
                                Files.write(directory.resolve("scratch"), new byte[0]),
                                StandardOpenOption.READ,
                                StandardOpenOption.WRITE)) {
            var reader = new EtcdSnapshotReader(file, scratch);
            Map<Long, Long> ttls = new TreeMap<>();
            reader.leases().forEach(lease -> ttls.put(lease.getId(), lease.getTtl()));
            return new Content(reader.revision(), ImmutableList.copyOf(reader.keys()), ttls);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
