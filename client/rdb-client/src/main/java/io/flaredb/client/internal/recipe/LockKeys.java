package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.lease.LeaseId;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The key layout of one lock. The holder's key is {@code NAME}. A waiter's key is {@code
 * NAME\0waiter/TICKET-LEASE}, with both numbers in hexadecimal, so key order is queue order.
 */
public record LockKeys(Bytes name) {
    private static final int MAX_NAME_BYTES = 4000;
    private static final String WAITERS = "\0waiter/";
    private static final Pattern WAITER =
            Pattern.compile(Pattern.quote(WAITERS) + "([0-9a-f]{16})-([0-9a-f]{32})");

    /** The content of a waiter's key. */
    record Waiter(long ticket, LeaseId lease) {}

    public LockKeys {
        if (name.isEmpty() || name.size() > MAX_NAME_BYTES) {
            throw new InvalidRequestException(
                    "the name of a lock or an election is %d bytes; it must be between 1 and %d"
                            .formatted(name.size(), MAX_NAME_BYTES));
        }
    }

    /** Returns the smallest range that contains the holder's key and all waiter keys. */
    public KeyRange range() {
        return new KeyRange(name, KeyRange.startingWith(withSuffix(WAITERS)).endExclusive());
    }

    Bytes waiterKey(long ticket, LeaseId lease) {
        return withSuffix(WAITERS + HexFormat.of().toHexDigits(ticket) + '-' + lease);
    }

    /** Parses a key of {@link #range}. Returns null unless it is a waiter key of this lock. */
    @Nullable Waiter parseWaiter(Bytes key) {
        byte[] suffix = key.slice(name.size()).unsafeArray();
        Matcher matcher = WAITER.matcher(new String(suffix, StandardCharsets.ISO_8859_1));
        return matcher.matches()
                ? new Waiter(
                        HexFormat.fromHexDigitsToLong(matcher.group(1)),
                        LeaseId.parse(matcher.group(2)))
                : null;
    }

    /** Returns whether a key of {@link #range} is the holder's key or a waiter key. */
    boolean owns(Bytes key) {
        return key.equals(name) || parseWaiter(key) != null;
    }

    private Bytes withSuffix(String suffix) {
        return name.concat(Bytes.utf8(suffix));
    }
}
