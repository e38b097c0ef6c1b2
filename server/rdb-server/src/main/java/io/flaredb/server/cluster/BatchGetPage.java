package io.flaredb.server.cluster;

import static com.google.protobuf.CodedOutputStream.computeMessageSize;

import com.google.protobuf.MessageLite;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.operation.BatchReader;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;

/**
 * Collects the response to a batch get from several regions: the entries of the longest prefix of
 * the keys that fits in one response. It reads one region at a time, so it holds at most two
 * responses.
 *
 * <p>The steps run sequentially, so the fields need no lock.
 *
 * @param <E> the entry message
 */
final class BatchGetPage<E extends MessageLite> {

    private final BatchReader<?, ?, E> reader;
    private final PageLimit allowance;
    private final Set<Bytes> done = new HashSet<>();
    private final Map<Bytes, E> found = new HashMap<>();
    private List<Bytes> keys; // the prefix that may still fit

    /** Creates an empty page. */
    BatchGetPage(List<Bytes> keys, BatchReader<?, ?, E> reader, PageLimit allowance) {
        this.keys = keys;
        this.reader = reader;
        this.allowance = allowance;
    }

    /**
     * Reads the page. It covers at least the first key.
     *
     * @param response receives the entries, and the number of keys that were read
     */
    <R> CompletableFuture<R> read(BiFunction<List<E>, Integer, R> response) {
        long sizeBytes = dropKeysThatDoNotFit();
        List<Bytes> pending = keys.stream().filter(key -> !done.contains(key)).distinct().toList();
        if (!pending.isEmpty() && (done.isEmpty() || allowance.tryContinue(sizeBytes))) {
            return reader.readFirstRegion(pending)
                    .thenCompose(part -> {
                        done.addAll(part.keysDone());
                        found.putAll(part.found());
                        return read(response);
                    });
        }
        List<Bytes> keysDone = keys.stream().takeWhile(done::contains).toList();
        List<E> entries = keysDone.stream().map(found::get).filter(Objects::nonNull).toList();
        return CompletableFuture.completedFuture(response.apply(entries, keysDone.size()));
    }

    /** Returns the size of the entries that remain. */
    private long dropKeysThatDoNotFit() {
        long sizeBytes = 0;
        for (int i = 0; i < keys.size(); i++) {
            E entry = found.get(keys.get(i));
            int entryBytes = entry == null ? 0 : computeMessageSize(1, entry);
            if (i > 0 && !allowance.fits(sizeBytes + entryBytes)) {
                keys = keys.subList(0, i);
                found.keySet().retainAll(new HashSet<>(keys));
                break;
            }
            sizeBytes += entryBytes;
        }
        return sizeBytes;
    }
}
