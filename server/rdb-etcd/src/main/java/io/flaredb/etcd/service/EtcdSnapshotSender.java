package io.flaredb.etcd.service;

import com.google.common.hash.Hasher;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.SnapshotResponse;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.engine.StorageEngine;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves {@code Maintenance.Snapshot}. Each call has a virtual thread, which writes a temporary
 * file and sends it under flow control. The end of the call interrupts the thread. Thread-safe.
 */
public final class EtcdSnapshotSender
        implements ServerCalls.ServerStreamingMethod<SnapshotRequest, SnapshotResponse> {
    /** Further calls wait for their turn. */
    static final int MAX_FILES = 4;

    private static final Logger LOG = LoggerFactory.getLogger(EtcdSnapshotSender.class);
    private static final String OPERATION = "EtcdSnapshot";
    private static final int CHUNK_BYTES = 32 << 10;
    private static final int UNSENT_BYTES = 256 << 10;
    private static final int MAX_STALL_MINUTES = 10;

    private final KeySpaceClient keySpace;
    private final StorageEngine engine;
    private final AuditLog audit;
    private final SnapshotSpooler spooler;
    private final Semaphore files = new Semaphore(MAX_FILES, true);

    public EtcdSnapshotSender(KeySpaceClient keySpace, StorageEngine engine, AuditLog audit) {
        this.keySpace = keySpace;
        this.engine = engine;
        this.audit = audit;
        this.spooler =
                new SnapshotSpooler(
                        keySpace::execute,
                        keySpace::readReplica,
                        engine.spaceGuard()::checkSpaceFor);
    }

    @Override
    public void invoke(SnapshotRequest request, StreamObserver<SnapshotResponse> observer) {
        var call = (ServerCallStreamObserver<SnapshotResponse>) observer;
        Transfer transfer = new Transfer(call, CallerIdentity.current());
        FutureTask<Boolean> task = new FutureTask<>(transfer, true);
        call.setOnReadyThreshold(UNSENT_BYTES);
        call.setOnReadyHandler(transfer.readySignals::release);
        call.setOnCancelHandler(() -> task.cancel(true));
        call.setOnCloseHandler(() -> task.cancel(true));
        keySpace.scheduler().virtualThreads("etcd-snapshot").execute(task);
    }

    /** The file is unlinked at once. Until then, another call must not empty the directory. */
    private static synchronized FileChannel newFile(StorageEngine engine) throws IOException {
        return FileChannel.open(
                Files.createTempFile(engine.staging("etcd-snapshots"), null, null),
                StandardOpenOption.READ,
                StandardOpenOption.WRITE,
                StandardOpenOption.DELETE_ON_CLOSE);
    }

    private final class Transfer implements Runnable {
        private final ServerCallStreamObserver<SnapshotResponse> call;
        private final CallerIdentity caller;
        private final Semaphore readySignals = new Semaphore(0);

        Transfer(ServerCallStreamObserver<SnapshotResponse> call, CallerIdentity caller) {
            this.call = call;
            this.caller = caller;
        }

        @Override
        public void run() {
            String arguments = "key_space=" + keySpace.namespace().name();
            boolean isAudited = false;
            Status result = Status.OK;
            try {
                spooler.authorize(() -> caller);
                isAudited = !caller.userName().isEmpty();
                if (isAudited) {
                    audit.started(caller, OPERATION, arguments);
                }
                files.acquire();
                try (FileChannel file = newFile(engine)) {
                    long revision = spooler.writeTo(file);
                    spooler.authorize(() -> caller); // the file may be newer than the permission
                    arguments += " revision=" + revision;
                    sendFile(file, keySpace.header(revision));
                } finally {
                    files.release();
                }
            } catch (InterruptedException | ClosedByInterruptException _) {
                result = Status.CANCELLED;
            } catch (StatusRuntimeException e) {
                result = e.getStatus();
            } catch (NotWritableException e) {
                result =
                        Status.RESOURCE_EXHAUSTED
                                .withDescription(
                                        "flaredb: cannot write the temporary snapshot file: "
                                                + e.getMessage())
                                .withCause(new BlockedException(RejectionReason.NOT_WRITABLE));
            } catch (IOException | RuntimeException | Error e) {
                LOG.error("a snapshot of the {} failed", keySpace.namespace(), e);
                result = Status.INTERNAL.withDescription("internal error; see the server's log");
            }
            if (isAudited) {
                audit.finished(caller, OPERATION, arguments, result);
            }
            if (result.isOk()) {
                call.onCompleted();
            } else {
                call.onError(result.asRuntimeException());
            }
        }

        private void sendFile(FileChannel file, ResponseHeader header)
                throws IOException, InterruptedException {
            var response =
                    SnapshotResponse.newBuilder()
                            .setHeader(header)
                            .setVersion(EtcdMaintenanceService.MINOR_VERSION);
            Hasher hasher = Hashing.sha256().newHasher();
            long remainingBytes = file.size();
            ByteBuffer chunk = ByteBuffer.allocate(CHUNK_BYTES);
            while (file.read(chunk.clear()) > 0) {
                remainingBytes -= chunk.position();
                hasher.putBytes(chunk.flip());
                send(
                        response.setRemainingBytes(remainingBytes)
                                .setBlob(ByteString.copyFrom(chunk.rewind())));
            }
            send(response.setBlob(ByteString.copyFrom(hasher.hash().asBytes())));
        }

        private void send(SnapshotResponse.Builder response) throws InterruptedException {
            while (!call.isReady()) {
                if (!readySignals.tryAcquire(MAX_STALL_MINUTES, TimeUnit.MINUTES)) {
                    throw EtcdException.limitExceeded(
                            "the client has not read the snapshot for %d minutes"
                                    .formatted(MAX_STALL_MINUTES));
                }
            }
            call.onNext(response.build());
        }
    }
}
