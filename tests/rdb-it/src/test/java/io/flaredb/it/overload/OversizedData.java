package io.flaredb.it.overload;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Lists;
import com.google.common.collect.Maps;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.overload.KeyGroup.Api;
import io.flaredb.it.process.FlareProcess;
import io.grpc.Channel;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;

/**
 * The {@link KeyGroup}s in a cluster. The values are zeros, so that they take little disk space.
 *
 * @param lease the lease of all CAS keys
 * @param revision the last etcd revision of the load
 */
record OversizedData(LeaseId lease, long revision) {
    /**
     * The etcd leases have the IDs from 1 to this. Each belongs to the group with that ordinal plus
     * 1.
     */
    static final int ETCD_LEASES = 16;

    private static final Duration TTL = Duration.ofHours(9);
    private static final int REWRITES = 100;

    static OversizedData load(FlareDb db, Channel etcd, Set<Api> apis) {
        LeaseId lease = db.leases().grantUnmanaged(TTL);
        if (apis.contains(Api.NATIVE)) {
            loadNative(db, lease);
        }
        return new OversizedData(lease, apis.contains(Api.ETCD) ? loadEtcd(etcd) : 2);
    }

    private static void loadNative(FlareDb db, LeaseId lease) {
        for (KeyGroup group : EnumSet.complementOf(EnumSet.of(KeyGroup.SCRATCH))) {
            System.out.println(Instant.now() + " loading the native keys " + group);
            Bytes value = Bytes.wrap(new byte[valueBytes(Api.NATIVE, group)]);
            for (List<Integer> batch : batches(Api.NATIVE, group, 1_000)) {
                List<Bytes> keys =
                        batch.stream().map(i -> Bytes.utf8(group.key(Api.NATIVE, i))).toList();
                db.raw().batchPut(Maps.toMap(keys, _ -> value));
                db.cas()
                        .batch(
                                Lists.transform(
                                        keys,
                                        key -> CasOperation.put(key, value, Expiry.lease(lease))));
                if (group == KeyGroup.DELETED) {
                    KeyRange range = new KeyRange(keys.getFirst(), keys.getLast().next());
                    db.raw().deleteRange(range);
                    db.cas().deleteRange(range);
                }
            }
        }
    }

    private static long loadEtcd(Channel channel) {
        for (int id = 1; id <= ETCD_LEASES; id++) {
            var grant = LeaseGrantRequest.newBuilder().setID(id).setTTL(TTL.toSeconds()).build();
            retry(() -> LeaseGrpc.newBlockingStub(channel).leaseGrant(grant));
        }
        var kv = KVGrpc.newBlockingStub(channel);
        for (KeyGroup group : EnumSet.complementOf(EnumSet.of(KeyGroup.SCRATCH))) {
            System.out.println(Instant.now() + " loading the etcd keys " + group);
            var put =
                    PutRequest.newBuilder()
                            .setLease(group.ordinal() + 1)
                            .setValue(ByteString.copyFrom(new byte[valueBytes(Api.ETCD, group)]));
            for (int pass = group == KeyGroup.REWRITTEN ? REWRITES : 1; pass > 0; pass--) {
                for (List<Integer> batch : batches(Api.ETCD, group, 128)) {
                    TxnRequest.Builder txn = TxnRequest.newBuilder();
                    batch.forEach(i ->
                            txn.addSuccessBuilder()
                                    .setRequestPut(
                                            put.setKey(copyFromUtf8(group.key(Api.ETCD, i)))));
                    retry(() -> kv.txn(txn.build()));
                }
                put.clearValue().setIgnoreValue(true);
            }
        }
        var deletion =
                DeleteRangeRequest.newBuilder()
                        .setKey(copyFromUtf8(KeyGroup.DELETED.prefix()))
                        .setRangeEnd(copyFromUtf8(KeyGroup.DELETED.prefix() + "~"));
        return retry(() -> kv.deleteRange(deletion.build())).getHeader().getRevision();
    }

    private static int valueBytes(Api api, KeyGroup group) {
        return group == KeyGroup.LARGE_VALUES || group == KeyGroup.REWRITTEN ? api.valueBytes : 1;
    }

    private static List<List<Integer>> batches(Api api, KeyGroup group, int maxKeys) {
        int entryBytes = group.key(api, 0).length() + valueBytes(api, group);
        return Lists.partition(
                IntStream.range(0, group.size(api)).boxed().toList(),
                Math.clamp(api.valueBytes / entryBytes, 1, maxKeys));
    }

    @CanIgnoreReturnValue
    private static <T> T retry(Callable<T> call) {
        return await().atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .ignoreExceptions()
                .until(call, _ -> true);
    }
}
