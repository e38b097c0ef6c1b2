package io.flaredb.client.internal.consistency;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.CasBatchGetRequest;
import io.flaredb.proto.kv.CasBatchGetResponse;
import io.flaredb.proto.kv.CasScanRequest;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.CountResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.VersionSummary;
import io.flaredb.proto.kv.VersionedEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * A summary of one response, with which a second read proves that the page has not changed at any
 * time in between. The proof rests on the version rule:
 *
 * <ul>
 *   <li>The version of a key only grows, also if the key is deleted and created again.
 *   <li>A created key gets a version above its region's version floor.
 *   <li>A deletion raises the floor to the deleted version. Splits and merges never lower the floor
 *       of a key, so the proof needs no epoch.
 * </ul>
 *
 * <p>While the floor is constant, created keys are therefore above it, and deleted keys are not. If
 * the number of keys is also the same, every change raises the sum of the versions, and every
 * creation raises the number of keys above the floor.
 */
sealed interface ObservedPage {
    /** Returns the number of keys that a repetition of the read visits. */
    long keyCount();

    /** Returns false if a store of an earlier release has omitted the version floor. */
    boolean canValidate();

    /**
     * Reads the page again without values. A page that has been split since counts as changed.
     * Requires {@link #canValidate}.
     */
    CompletableFuture<Boolean> isUnchanged(KvSender kv, Deadline deadline);

    /** Summarizes the response to a CAS scan, count or batch get. */
    static ObservedPage of(Object request, Object response) {
        return switch (request) {
            case CasScanRequest scan -> ofScan(scan, (CasScanResponse) response);
            case CountRequest count -> ofCount(count, (CountResponse) response);
            case CasBatchGetRequest get -> ofBatchGet(get, (CasBatchGetResponse) response);
            default -> throw new IllegalArgumentException("cannot validate " + request.getClass());
        };
    }

    private static ObservedPage ofScan(CasScanRequest request, CasScanResponse page) {
        ByteString start = request.getStartKey();
        ByteString end = request.getEndKey();
        if (page.hasResumeKey() && request.getReverse()) {
            start = page.getResumeKey();
        } else if (page.hasResumeKey()) {
            end = page.getResumeKey();
        }
        long floor = page.getVersionFloor();
        long sum = versionSum(page.getEntriesList());
        return new RangePage(
                KvMessageMapper.toRange(start, end),
                page.getEntriesCount(),
                page.hasVersionFloor(),
                now -> now.getVersionFloor() == floor && now.getVersionSum() == sum);
    }

    /** An update does not change a count, so the sum of the versions may differ. */
    private static ObservedPage ofCount(CountRequest request, CountResponse page) {
        VersionSummary before = page.getVersions();
        ByteString end = page.hasResumeKey() ? page.getResumeKey() : request.getEndKey();
        return new RangePage(
                KvMessageMapper.toRange(request.getStartKey(), end),
                page.getCount(),
                page.hasVersions(),
                now ->
                        now.getVersionFloor() == before.getVersionFloor()
                                && now.getKeysAboveFloor() == before.getKeysAboveFloor());
    }

    /** Only an absent key needs the floor, because it may have existed in between. */
    private static ObservedPage ofBatchGet(CasBatchGetRequest request, CasBatchGetResponse page) {
        int found = page.getEntriesCount();
        boolean needsFloor = found < page.getKeysDone();
        long floor = page.getVersionFloor();
        long sum = versionSum(page.getEntriesList());
        return new KeysPage(
                request.getKeysList().subList(0, page.getKeysDone()),
                !needsFloor || page.hasVersionFloor(),
                now ->
                        now.getEntriesCount() == found
                                && versionSum(now.getEntriesList()) == sum
                                && (!needsFloor
                                        || (now.hasVersionFloor()
                                                && now.getVersionFloor() == floor)));
    }

    private static long versionSum(List<VersionedEntry> entries) {
        return entries.stream().mapToLong(VersionedEntry::getVersion).sum();
    }

    /** The part of a range that a page of a scan or count has covered. */
    record RangePage(
            KeyRange range, long keyCount, boolean canValidate, Predicate<VersionSummary> matches)
            implements ObservedPage {
        @Override
        public CompletableFuture<Boolean> isUnchanged(KvSender kv, Deadline deadline) {
            var request =
                    KvMessageMapper.withRange(
                            KvMethod.CAS_COUNT,
                            CountRequest.newBuilder().setSummarizeVersions(true).build(),
                            range);
            return kv.read(
                    KvMethod.CAS_COUNT,
                    range.startInclusive(),
                    region -> KvMethod.CAS_COUNT.withContext(request, region.context()),
                    (region, now) ->
                            range.intersect(region.range()).equals(range)
                                    && !now.hasResumeKey()
                                    && now.getCount() == keyCount
                                    && now.hasVersions()
                                    && matches.test(now.getVersions()),
                    deadline);
        }
    }

    /** The keys that a page of a batch get has covered. There is at least one. */
    record KeysPage(
            List<ByteString> keys, boolean canValidate, Predicate<CasBatchGetResponse> matches)
            implements ObservedPage {
        @Override
        public long keyCount() {
            return keys.size();
        }

        @Override
        public CompletableFuture<Boolean> isUnchanged(KvSender kv, Deadline deadline) {
            return kv.read(
                    KvMethod.CAS_BATCH_GET,
                    toBytes(keys.getFirst()),
                    this::request,
                    (_, now) -> now.getKeysDone() == keys.size() && matches.test(now),
                    deadline);
        }

        private CasBatchGetRequest request(RegionRef region) {
            return CasBatchGetRequest.newBuilder()
                    .setContext(region.context())
                    .setKeysOnly(true)
                    .addAllKeys(
                            keys.stream()
                                    .filter(key -> region.range().contains(toBytes(key)))
                                    .toList())
                    .build();
        }
    }
}
