package io.flaredb.it.simulation.etcd;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.it.simulation.world.World;
import java.util.ArrayList;
import java.util.List;

/**
 * Generates valid requests for a few keys. It aims revisions, values and leases at the current
 * state.
 */
final class EtcdRequestGenerator {
    private static final ByteString NO_END = ByteString.copyFromUtf8("\0");
    private static final Span ALL = new Span(NO_END, NO_END);

    /** The {@code key} and {@code range_end} of a request. */
    private record Span(ByteString key, ByteString end) {
        boolean contains(ByteString candidate) {
            return ModelRevision.selects(key, end, candidate);
        }
    }

    private final World world;
    private final EtcdModel model;
    private final List<ByteString> keys;
    private final double leasedShare;
    private final double rangeShare;
    private final long maxValueBytes;
    private final int maxOperations;
    private long lastValue;

    /** The memtables must not fill. */
    private long remainingValueBytes = 1 << 20;

    /**
     * @param keys in ascending order
     */
    EtcdRequestGenerator(World world, EtcdModel model, List<ByteString> keys, boolean usesLeases) {
        this.world = world;
        this.model = model;
        this.keys = keys;
        this.leasedShare = usesLeases ? world.between(20, 95) / 100.0 : 0;
        this.rangeShare = world.between(20, 90) / 100.0;
        this.maxValueBytes = world.pick(List.of(8, 8, 200, 10_000));
        this.maxOperations = (int) world.between(2, 10);
    }

    /** A store caches the counts of only such ranges. */
    boolean hasManyKeys() {
        return keys.size() > 100;
    }

    private Span span() {
        int first = world.random().nextInt(keys.size());
        if (!world.chance(rangeShare)) {
            return new Span(keys.get(first), ByteString.EMPTY);
        }
        if (world.chance(hasManyKeys() ? 0.6 : 0.15)) {
            return ALL;
        }
        int end = world.random().nextInt(first, keys.size()) + 1;
        return new Span(keys.get(first), end == keys.size() ? NO_END : keys.get(end));
    }

    /** Returns a revision near the current one, near the compact revision, or between them. */
    long revision() {
        ModelState state = model.state();
        long oldest = Math.max(1, state.compactRevision());
        return Math.max(
                1,
                switch (world.random().nextInt(3)) {
                    case 0 -> state.revision() + 2 - world.between(1, 20);
                    case 1 -> oldest + world.random().nextInt(-1, 3);
                    default -> world.random().nextLong(oldest, state.revision() + 1);
                });
    }

    /** Returns an ID from a small set, so that the IDs of ended leases are granted again. */
    long anyLeaseId() {
        return world.pick(List.of(1L, 2L, 3L, -1L));
    }

    /** Returns an ID that usually exists. */
    long leaseId() {
        List<Long> live = List.copyOf(model.state().leases().keySet());
        return live.isEmpty() || world.chance(0.1) ? anyLeaseId() : world.pick(live);
    }

    RangeRequest.Builder range() {
        Span span = span();
        var range =
                RangeRequest.newBuilder()
                        .setKey(span.key())
                        .setRangeEnd(span.end())
                        .setRevision(sometimes(0.35, revision()))
                        .setLimit(sometimes(0.3, world.between(1, keys.size())))
                        .setKeysOnly(world.chance(0.15))
                        .setCountOnly(world.chance(0.15));
        if (world.chance(0.25)) {
            range.setSortOrderValue(world.random().nextInt(1, 3))
                    .setSortTargetValue(world.random().nextInt(5));
        }
        if (world.chance(0.2)) {
            range.setMinModRevision(sometimes(0.4, revision()))
                    .setMaxModRevision(sometimes(0.4, revision()))
                    .setMinCreateRevision(sometimes(0.4, revision()))
                    .setMaxCreateRevision(sometimes(0.4, revision()));
        }
        return range;
    }

    private long sometimes(double probability, long value) {
        return world.chance(probability) ? value : 0;
    }

    PutRequest put() {
        ByteString key = world.pick(keys);
        var put =
                PutRequest.newBuilder()
                        .setKey(key)
                        .setPrevKv(world.chance(0.4))
                        .setIgnoreValue(world.chance(0.05) && !hasHugeValue(key))
                        .setIgnoreLease(world.chance(0.05));
        if (!put.getIgnoreValue() && world.chance(0.95)) {
            put.setValue(value());
        }
        if (!put.getIgnoreLease()
                && world.chance(
                        model.state().leases().isEmpty() ? leasedShare / 10 : leasedShare)) {
            put.setLease(leaseId());
        }
        return put.build();
    }

    /** Each copy of such a value would bring the memtables closer to their limit. */
    private boolean hasHugeValue(ByteString key) {
        return model.state().current().select(key, ByteString.EMPTY).stream()
                .anyMatch(each -> each.getValue().size() > 2 * maxValueBytes + 100);
    }

    /** Returns puts whose values together exceed a response, a page and a watch fragment. */
    List<PutRequest> hugePuts() {
        int count = Math.min(keys.size(), world.random().nextInt(2, 8));
        int first = world.random().nextInt(keys.size() - count + 1);
        return keys.subList(first, first + count).stream()
                .map(key ->
                        PutRequest.newBuilder()
                                .setKey(key)
                                .setValue(value(Math.min(5 << 18, (3 << 20) / count)))
                                .build())
                .toList();
    }

    /**
     * Returns a transaction that puts consecutive keys, so that deletions and leases become large.
     */
    TxnRequest fill() {
        int count =
                Math.min(
                        keys.size(),
                        world.random().nextInt(1, EtcdRequestLimits.DEFAULT.txnOperations() + 1));
        int first = world.random().nextInt(keys.size() - count + 1);
        long lease = world.chance(leasedShare) ? leaseId() : 0;
        var txn = TxnRequest.newBuilder();
        keys.subList(first, first + count)
                .forEach(key ->
                        txn.addSuccessBuilder()
                                .getRequestPutBuilder()
                                .setKey(key)
                                .setValue(value(0))
                                .setLease(lease));
        return txn.build();
    }

    private ByteString value() {
        long paddingBytes = Math.min(remainingValueBytes, world.between(1, maxValueBytes));
        remainingValueBytes -= paddingBytes;
        return value(paddingBytes);
    }

    private ByteString value(long paddingBytes) {
        return ByteString.copyFromUtf8("v" + ++lastValue + ".".repeat((int) paddingBytes));
    }

    RangeRequest rangeOfAll() {
        return range().setKey(ALL.key())
                .setRangeEnd(ALL.end())
                .clearRevision()
                .clearCountOnly()
                .clearKeysOnly()
                .build();
    }

    DeleteRangeRequest deletionOfAll() {
        return deletionOf(ALL).toBuilder().setPrevKv(true).build();
    }

    DeleteRangeRequest deletion() {
        return deletionOf(
                hasManyKeys() && world.chance(0.97)
                        ? new Span(world.pick(keys), ByteString.EMPTY)
                        : span());
    }

    private DeleteRangeRequest deletionOf(Span span) {
        return DeleteRangeRequest.newBuilder()
                .setKey(span.key())
                .setRangeEnd(span.end())
                .setPrevKv(world.chance(0.4))
                .build();
    }

    TxnRequest txn() {
        return txn(new ArrayList<>(), new ArrayList<>(), world.chance(0.85));
    }

    /** Adds the writes to the lists, because etcd rejects a put that overlaps another write. */
    private TxnRequest txn(List<ByteString> puts, List<Span> deletions, boolean mayWrite) {
        var txn = TxnRequest.newBuilder();
        for (int i = world.random().nextInt(3); i > 0; i--) {
            txn.addCompare(compare());
        }
        List<ByteString> otherPuts = new ArrayList<>(puts);
        List<Span> otherDeletions = new ArrayList<>(deletions);
        txn.addAllSuccess(branch(puts, deletions, mayWrite))
                .addAllFailure(branch(otherPuts, otherDeletions, mayWrite));
        otherPuts.stream().filter(key -> !puts.contains(key)).forEach(puts::add);
        otherDeletions.stream().filter(span -> !deletions.contains(span)).forEach(deletions::add);
        return txn.build();
    }

    private List<RequestOp> branch(List<ByteString> puts, List<Span> deletions, boolean mayWrite) {
        List<RequestOp> operations = new ArrayList<>();
        for (int i = world.random().nextInt(maxOperations + 1); i > 0; i--) {
            double kind = mayWrite ? world.random().nextDouble() : 1;
            if (kind < 0.05) {
                operations.add(
                        RequestOp.newBuilder().setRequestTxn(txn(puts, deletions, true)).build());
            } else if (kind < 0.55) {
                PutRequest put = put();
                if (!puts.contains(put.getKey())
                        && deletions.stream().noneMatch(each -> each.contains(put.getKey()))) {
                    puts.add(put.getKey());
                    operations.add(RequestOp.newBuilder().setRequestPut(put).build());
                }
            } else if (kind < 0.75) {
                DeleteRangeRequest deletion = deletion();
                var span = new Span(deletion.getKey(), deletion.getRangeEnd());
                if (puts.stream().noneMatch(span::contains)) {
                    deletions.add(span);
                    operations.add(RequestOp.newBuilder().setRequestDeleteRange(deletion).build());
                }
            } else {
                operations.add(RequestOp.newBuilder().setRequestRange(range()).build());
            }
        }
        return operations;
    }

    private Compare compare() {
        Span span = world.chance(0.3) ? span() : new Span(world.pick(keys), ByteString.EMPTY);
        List<KeyValue> entries = model.state().current().select(span.key(), span.end());
        KeyValue entry =
                entries.isEmpty() || world.chance(0.2)
                        ? KeyValue.getDefaultInstance()
                        : world.pick(entries);
        var compare =
                Compare.newBuilder()
                        .setKey(span.key())
                        .setRangeEnd(span.end())
                        .setResultValue(
                                world.chance(0.4)
                                        ? Compare.CompareResult.EQUAL_VALUE
                                        : world.random().nextInt(4))
                        .setTargetValue(world.random().nextInt(5));
        return (switch (compare.getTarget()) {
                    case VERSION -> compare.setVersion(entry.getVersion());
                    case CREATE -> compare.setCreateRevision(entry.getCreateRevision());
                    case MOD -> compare.setModRevision(entry.getModRevision());
                    case LEASE -> compare.setLease(entry.getLease());
                    case VALUE, UNRECOGNIZED ->
                            compare.setValue(
                                    entry.getValue()
                                            .substring(
                                                    0, Math.min(entry.getValue().size(), 20_000)));
                })
                .build();
    }

    /**
     * A sweep must keep the changes of the compact revision only for the watches that start there.
     */
    private long startRevision() {
        return world.chance(0.25)
                ? Math.max(0, model.state().compactRevision())
                : sometimes(0.5, revision() + sometimes(0.1, 5));
    }

    WatchCreateRequest watchOfAll() {
        return watch().setKey(ALL.key())
                .setRangeEnd(ALL.end())
                .setPrevKv(true)
                .setFragment(world.chance(0.8))
                .clearStartRevision()
                .clearFilters()
                .build();
    }

    WatchCreateRequest.Builder watch() {
        Span span = span();
        var watch =
                WatchCreateRequest.newBuilder()
                        .setKey(span.key())
                        .setRangeEnd(span.end())
                        .setStartRevision(startRevision())
                        .setPrevKv(world.chance(0.4))
                        .setProgressNotify(world.chance(0.5))
                        .setFragment(world.chance(0.5));
        return world.chance(0.25) ? watch.addFiltersValue(world.random().nextInt(2)) : watch;
    }
}
