package io.flaredb.etcd.migration;

import com.google.common.collect.AbstractIterator;
import com.google.common.collect.Iterators;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.ImportRead;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Sends the steps of one import to a key space. Methods block, and throw {@link FlareDbException}.
 */
record ImportTarget(ExtensionClient cluster, Namespace namespace, long id, long revision) {
    /** Returns the state of the key space after the step. */
    @CanIgnoreReturnValue
    KeySpaceState send(ImportStep.Builder step) {
        var request =
                KeySpaceRequest.newBuilder().setImportStep(step.setId(id).setRevision(revision));
        return unwrap(cluster.write(namespace, request.build().toByteString())).getState();
    }

    /** Returns the TTLs of leases in seconds, or 0 for a missing one. */
    List<Long> ttls(List<Long> leaseIds) {
        return read(ImportRead.newBuilder().addAllLeaseIds(leaseIds))
                .getRenewedLeases()
                .getTtlsList();
    }

    /** Returns all keys in key order. It holds one page at a time. */
    Iterator<KeyValue> keys() {
        return Iterators.concat(
                new AbstractIterator<Iterator<KeyValue>>() {
                    private ByteString start = ByteString.copyFrom(new byte[1]);

                    @Override
                    protected @Nullable Iterator<KeyValue> computeNext() {
                        if (start.isEmpty()) {
                            return endOfData();
                        }
                        KeySpaceResponse page = read(ImportRead.newBuilder().setStartKey(start));
                        start = page.getResumeKey();
                        return page.getRange().getKvsList().iterator();
                    }
                });
    }

    private KeySpaceResponse read(ImportRead.Builder read) {
        return unwrap(
                cluster.read(
                        namespace,
                        KeySpaceRequest.newBuilder().setImportRead(read).build().toByteString()));
    }

    private static KeySpaceResponse unwrap(ByteString payload) {
        KeySpaceResponse response = Payloads.parse(KeySpaceResponse.parser(), payload);
        if (response.hasError()) {
            throw new RequestRejectedException(response.getError().getMessage());
        }
        return response;
    }
}
