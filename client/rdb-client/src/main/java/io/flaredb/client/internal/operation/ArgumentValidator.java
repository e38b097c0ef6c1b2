package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.CasOperation;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.tso.Tso;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Validates arguments before a request is sent, with the same error messages as the store. */
public final class ArgumentValidator {
    private ArgumentValidator() {}

    public static void checkKey(Bytes key) {
        rejectIfInvalid(SizeLimits.keyProblem(key.size()));
    }

    public static void checkValue(Bytes value) {
        rejectIfInvalid(SizeLimits.valueProblem(value.size()));
    }

    public static void checkExpiry(Expiry expiry) {
        Objects.requireNonNull(expiry, "expiry");
        if (expiry instanceof Expiry.After after) {
            rejectIfInvalid(ExpiryLimits.keyTtlProblem(ExpiryMapper.toMillis(after.ttl())));
        } else if (expiry instanceof Expiry.AfterIfCreated after) {
            checkExpiry(Expiry.after(after.ttl()));
        }
    }

    static void checkLeaseTtl(long ttlMs) {
        rejectIfInvalid(ExpiryLimits.leaseTtlProblem(ttlMs));
    }

    static void checkBatch(int entries, long sizeBytes) {
        rejectIfInvalid(SizeLimits.batchProblem(entries, sizeBytes));
    }

    static void checkCasBatch(List<CasOperation> operations) {
        long sizeBytes = 0;
        Set<Bytes> keys = new HashSet<>();
        for (CasOperation operation : operations) {
            Bytes key = operation.key();
            checkKey(key);
            sizeBytes += key.size();
            if (operation instanceof CasOperation.Swap swap) {
                checkValue(swap.value());
                sizeBytes += swap.value().size();
            } else if (operation instanceof CasOperation.Put put) {
                checkValue(put.value());
                sizeBytes += put.value().size();
            }
            checkExpiry(KvMessageMapper.expiryOf(operation));
            if (!keys.add(key)) {
                throw new InvalidRequestException(
                        "batch contains key " + key + " twice; use one operation per key");
            }
        }
        rejectIfInvalid(SizeLimits.casBatchProblem(operations.size(), sizeBytes));
    }

    static void checkRange(KeyRange range) {
        checkBound("start", range.startInclusive());
        checkBound("end", range.endExclusive());
    }

    private static void checkBound(String boundName, Bytes bound) {
        if (bound.size() > SizeLimits.MAX_BOUND_BYTES) {
            throw new InvalidRequestException(
                    boundName
                            + " key is "
                            + bound.size()
                            + " bytes; the maximum is "
                            + SizeLimits.MAX_BOUND_BYTES);
        }
    }

    static void checkTimestampCount(int count) {
        if (count < 1 || count > Tso.MAX_COUNT) {
            throw new InvalidRequestException(
                    "count is " + count + "; it must be between 1 and " + Tso.MAX_COUNT);
        }
    }

    public static void rejectIfInvalid(@Nullable String problem) {
        if (problem != null) {
            throw new InvalidRequestException(problem);
        }
    }
}
