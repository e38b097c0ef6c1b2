package io.flaredb.etcd.migration;

import com.google.common.collect.Iterables;
import com.google.common.io.Closer;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.etcd.auth.Passwords;
import io.flaredb.etcd.auth.PolicyValidator;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.AuthPolicy;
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
import org.jspecify.annotations.Nullable;

/**
 * Reads a file of {@code etcdctl snapshot save} for an import. It checks all of the file first, so
 * that its content cannot fail an import halfway. Not thread-safe.
 */
public final class SnapshotFileSource implements AutoCloseable {
    private final Closer files = Closer.create();
    private final EtcdSnapshotReader snapshot;
    private final long keyCount;
    private final AuthPolicy policy;

    /**
     * Opens a file.
     *
     * @throws RequestRejectedException if the file is unreadable or damaged, or exceeds a limit
     */
    public SnapshotFileSource(Path path) {
        this("file " + path, open(path));
    }

    /** Takes over an open file. Errors call it "the snapshot" and {@code name}. */
    SnapshotFileSource(String name, FileChannel file) {
        files.register(file);
        try {
            snapshot = new EtcdSnapshotReader(file, files.register(newTemporaryFile()));
            keyCount = checkLimits(snapshot);
            AuthPolicy.Builder read = snapshot.policy();
            policy = (read.getEnabled() ? read.setTokenKey(Passwords.newKey()) : read).build();
            PolicyValidator.checkImported(policy);
        } catch (IOException
                | SnapshotFileException
                | IllegalArgumentException
                | RequestRejectedException e) {
            close();
            throw rejected(name, e instanceof IOException ? e.toString() : e.getMessage());
        }
    }

    private static FileChannel open(Path path) {
        if (!Files.isRegularFile(path)) {
            throw rejected("file " + path, "it does not exist or is not a regular file");
        }
        try {
            return FileChannel.open(path);
        } catch (IOException e) {
            throw rejected("file " + path, e.toString());
        }
    }

    static RequestRejectedException rejected(String name, @Nullable String reason) {
        return new RequestRejectedException(
                "cannot import the snapshot %s: %s".formatted(name, reason));
    }

    /** The file is unlinked at once, so a killed import leaves no secrets behind. */
    static FileChannel newTemporaryFile() throws IOException {
        return FileChannel.open(
                Files.createTempFile("flaredb-import", null),
                StandardOpenOption.READ,
                StandardOpenOption.WRITE,
                StandardOpenOption.DELETE_ON_CLOSE);
    }

    /** Returns the number of keys. */
    private static long checkLimits(EtcdSnapshotReader snapshot) {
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
            EtcdImporter.checkedSizeOf(entry);
        }
        return count;
    }

    public long revision() {
        return snapshot.revision();
    }

    public long keyCount() {
        return keyCount;
    }

    /** Returns the users and roles, with a new token key if authentication is enabled. */
    public AuthPolicy policy() {
        return policy;
    }

    /** Returns the leases with their granted TTLs. */
    public Iterable<LeaseGrantRequest> leases() {
        return Iterables.transform(
                snapshot.leases(),
                lease ->
                        LeaseGrantRequest.newBuilder()
                                .setID(lease.getId())
                                .setTTL(lease.getTtl())
                                .build());
    }

    /** Returns the current keys in key order. */
    public Iterator<KeyValue> keys() {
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
