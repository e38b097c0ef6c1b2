package io.flaredb.server.checkpoint;

import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.PushPolicyRequest;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.StorageException;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the newest access policy in a store's data directory, and passes it to the process's {@link
 * AccessControl}. The store therefore enforces the policy after a restart without the placement
 * driver, and can report it for a rebuild. Thread-safe.
 */
public final class PolicyFile implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PolicyFile.class);
    static final String NAME = "ACCESS_POLICY";

    private final TaskScheduler scheduler;
    private final ChecksummedFile file;
    private final AccessControl accessControl;
    private final AtomicReference<PushPolicyRequest> latest;
    private final AtomicBoolean saving = new AtomicBoolean();
    private final LogRateLimiter failureLog = new LogRateLimiter();

    private final Object lock = new Object();

    // These fields are written while holding the lock.
    private volatile long storedRevision;
    private boolean closed;

    /**
     * Reads the file, if it exists, and enforces its policy. The caller must have locked the
     * directory.
     *
     * @param clusterId the store's cluster, or 0. The file of another cluster is ignored; it
     *     remains if the store has registered there but has not joined
     * @param checkDirectory throws a {@link StorageException} if the directory has been replaced
     * @throws StorageException if the file cannot be read or is corrupt
     */
    public PolicyFile(
            TaskScheduler scheduler,
            Path dataDir,
            long clusterId,
            Runnable checkDirectory,
            AccessControl accessControl) {
        this.file = new ChecksummedFile(dataDir, NAME, checkDirectory);
        this.accessControl = accessControl;
        this.scheduler = scheduler;
        PushPolicyRequest none = PushPolicyRequest.getDefaultInstance();
        this.latest = new AtomicReference<>(none);
        PushPolicyRequest stored = file.read(PushPolicyRequest::parseFrom, none);
        if (clusterId != 0 && stored.getClusterId() == clusterId) {
            enforce(stored);
            storedRevision = revision();
        }
    }

    /** Returns the revision of the latest policy, which may not be durable yet. */
    public long revision() {
        return latest.get().getPolicy().getRevision();
    }

    /**
     * Returns the newest policy of this process. A PD member may have a newer one than the file.
     */
    public AccessPolicy newest() {
        AccessPolicy own = latest.get().getPolicy();
        AccessPolicy enforced = accessControl.policy();
        return enforced.getRevision() > own.getRevision() ? enforced : own;
    }

    /**
     * Enforces a policy unless it is outdated, and saves the latest one in the background. Never
     * blocks, because heartbeats must continue while the disk is stalled.
     */
    public void update(long clusterId, AccessPolicy policy) {
        enforce(PushPolicyRequest.newBuilder().setClusterId(clusterId).setPolicy(policy).build());
        if (revision() > storedRevision && saving.compareAndSet(false, true)) {
            scheduler.platformThreads("policy-save").execute(this::saveInBackground);
        }
    }

    /**
     * Enforces a policy unless it is outdated. The latest policy is durable on return.
     *
     * @throws StorageException if the file cannot be written
     */
    public void install(PushPolicyRequest push) {
        enforce(push);
        save();
    }

    private void enforce(PushPolicyRequest next) {
        accessControl.update(next.getPolicy());
        latest.updateAndGet(known ->
                next.getPolicy().getRevision() > known.getPolicy().getRevision() ? next : known);
    }

    private void saveInBackground() {
        try {
            save();
        } catch (StorageException e) { // The next heartbeat retries.
            if (failureLog.isDue()) {
                LOG.warn("cannot save the users and roles: {}", e.getMessage());
            }
        } finally {
            saving.set(false);
        }
    }

    private void save() {
        synchronized (lock) {
            PushPolicyRequest current = latest.get();
            if (!closed && current.getPolicy().getRevision() > storedRevision) {
                file.write(current);
                storedRevision = current.getPolicy().getRevision();
            }
        }
    }

    /**
     * Waits for a write in progress and prevents later ones. Call it before the directory is
     * unlocked.
     */
    @Override
    public void close() {
        synchronized (lock) {
            closed = true;
        }
    }
}
