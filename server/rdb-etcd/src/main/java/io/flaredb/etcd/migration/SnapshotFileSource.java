package io.flaredb.etcd.migration;

import com.google.common.collect.Iterables;
import com.google.common.io.Closer;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.snapshot.EtcdSnapshotReader;
import io.flaredb.etcd.snapshot.SnapshotFileException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Iterator;

/** Reads a file of {@code etcdctl snapshot save} for an import. Not thread-safe. */
public final class SnapshotFileSource implements ImportSource {
    private final Closer files = Closer.create();
    private final EtcdSnapshotReader snapshot;
    private final Extent extent;

    /**
     * Opens a file and checks all of it, so that its content cannot fail an import halfway.
     *
     * @throws RequestRejectedException if the file is unreadable or damaged, or exceeds a limit
     */
    public SnapshotFileSource(Path path) {
        try {
            if (!Files.isRegularFile(path)) {
                throw new IllegalArgumentException("it does not exist or is not a regular file");
            }
            FileChannel file = files.register(FileChannel.open(path));
            FileChannel scratch =
                    files.register(
                            FileChannel.open(
                                    Files.createTempFile("flaredb-import", null),
                                    StandardOpenOption.READ,
                                    StandardOpenOption.WRITE,
                                    StandardOpenOption.DELETE_ON_CLOSE));
            snapshot = new EtcdSnapshotReader(file, scratch);
            extent = checkLimits(snapshot);
        } catch (IOException
                | SnapshotFileException
                | IllegalArgumentException
                | RequestRejectedException e) {
            close();
            throw new RequestRejectedException(
                    "cannot import the snapshot file %s: %s"
                            .formatted(path, e instanceof IOException ? e : e.getMessage()));
        }
    }

    private static Extent checkLimits(EtcdSnapshotReader snapshot) {
        int leases = Iterables.size(snapshot.leases());
        if (leases > KeySpaceLayout.MAX_LEASES) {
            throw new IllegalArgumentException(
                    "it has %d leases; the maximum is %d"
                            .formatted(leases, KeySpaceLayout.MAX_LEASES));
        }
        long count = 0;
        for (Iterator<KeyValue> keys = snapshot.keys(); keys.hasNext(); count++) {
            KeyValue entry = keys.next();
            KeySpaceLayout.checkKeyLength(entry.getKey());
            var unused = EtcdImporter.checkedSizeOf(entry);
        }
        return new Extent(snapshot.revision(), count);
    }

    @Override
    public Extent extent() {
        return extent;
    }

    @Override
    public Iterable<LeaseGrantRequest> leases() {
        return Iterables.transform(
                snapshot.leases(),
                lease ->
                        LeaseGrantRequest.newBuilder()
                                .setID(lease.getId())
                                .setTTL(lease.getTtl())
                                .build());
    }

    @Override
    public Iterator<KeyValue> keys(long revision) {
        return snapshot.keys();
    }

    @Override
    public void close() {
        try {
            files.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
