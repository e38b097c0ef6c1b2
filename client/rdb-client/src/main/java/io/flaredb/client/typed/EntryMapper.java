package io.flaredb.client.typed;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.text.StrictUtf8;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchObserver;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;

/**
 * Converts between the keys and values of a view and the stored ones.
 *
 * @param prefix is prepended to each key
 * @param requiredPrefix starts every stored key of the view. It is {@code prefix}, or longer.
 */
record EntryMapper<V>(Bytes prefix, Bytes requiredPrefix, Codec<V> codec) {
    Bytes encodeKey(String key) {
        Bytes stored = withPrefix(key);
        if (!stored.startsWith(requiredPrefix)) {
            throw new InvalidRequestException(
                    "key %s is outside the view; it must start with %s"
                            .formatted(
                                    describe(stored.slice(prefix.size())),
                                    describe(requiredPrefix.slice(prefix.size()))));
        }
        return stored;
    }

    private Bytes withPrefix(String key) {
        return prefix.concat(StrictUtf8.encode("key", key));
    }

    EntryMapper<V> startingWith(String keyPrefix) {
        return new EntryMapper<>(prefix, encodeKey(keyPrefix), codec);
    }

    /** An increment creates a missing key, which another codec could not read. */
    Bytes encodeCounterKey(String key) {
        if (codec != Codec.LONG) {
            throw new InvalidRequestException(
                    "cannot increment key "
                            + describe(encodeKey(key))
                            + "; the view's codec must be Codec.LONG");
        }
        return encodeKey(key);
    }

    List<Bytes> encodeKeys(Collection<String> keys) {
        return keys.stream().map(this::encodeKey).toList();
    }

    String decodeKey(Bytes key) {
        try {
            return key.slice(prefix.size()).utf8();
        } catch (IllegalStateException e) {
            throw new DecodingException(key, "key " + key + " is not valid UTF-8", e);
        }
    }

    /** An empty bound selects the start or the end of the view. */
    KeyRange range(String startInclusive, String endExclusive) {
        return new KeyRange(
                        withPrefix(startInclusive),
                        endExclusive.isEmpty() ? Bytes.EMPTY : withPrefix(endExclusive))
                .intersect(range());
    }

    KeyRange range() {
        return KeyRange.startingWith(requiredPrefix);
    }

    Bytes encode(String key, V value) {
        Objects.requireNonNull(
                value,
                () ->
                        "the value of key "
                                + describe(encodeKey(key))
                                + " is null; use delete to remove a key");
        try {
            return Objects.requireNonNull(codec.encode(value), "the codec returned null");
        } catch (Exception e) {
            throw new InvalidRequestException(failure("encode", encodeKey(key), e), e);
        }
    }

    V decode(Bytes key, Bytes value) {
        try {
            return Objects.requireNonNull(codec.decode(value), "the codec returned null");
        } catch (Exception e) {
            throw new DecodingException(key, failure("decode", key, e), e);
        }
    }

    Function<Optional<Bytes>, Bytes> change(String key, Function<Optional<V>, V> change) {
        Objects.requireNonNull(change, "change");
        return old -> encode(key, change.apply(old.map(value -> decode(encodeKey(key), value))));
    }

    TypedEntry<V> entry(String key, VersionedValue stored) {
        return entry(encodeKey(key), stored);
    }

    TypedEntry<V> entry(Bytes key, VersionedValue stored) {
        return new TypedEntry<>(
                this,
                new VersionedEntry(
                        key, stored.version(), stored.value(), stored.ttl(), stored.lease()),
                false);
    }

    TypedEntry<V> entry(VersionedEntry scanned, ScanOptions options) {
        return new TypedEntry<>(this, scanned, options.keysOnly());
    }

    Map<String, TypedEntry<V>> entries(Map<Bytes, VersionedValue> stored) {
        Map<String, TypedEntry<V>> entries = new LinkedHashMap<>();
        stored.forEach((key, value) -> entries.put(decodeKey(key), entry(key, value)));
        return Collections.unmodifiableMap(entries);
    }

    WatchListener adapt(WatchObserver<TypedEvent<V>> listener) {
        Objects.requireNonNull(listener, "listener");
        return new WatchListener() {
            @Override
            public void onEvent(WatchEvent event) {
                listener.onEvent(new TypedEvent<>(EntryMapper.this, event));
            }

            @Override
            public void onError(Throwable error) {
                listener.onError(error);
            }

            @Override
            public void onDisconnected(FlareDbException cause) {
                listener.onDisconnected(cause);
            }

            @Override
            public void onReconnected() {
                listener.onReconnected();
            }
        };
    }

    /** Unlike {@link Bytes#toString}, shows the whole key and keeps non-ASCII text readable. */
    static String describe(Bytes key) {
        return '"'
                + new String(key.unsafeArray(), StandardCharsets.UTF_8)
                        .replaceAll("\\p{Cntrl}", "?")
                + '"';
    }

    private static String failure(String action, Bytes key, Exception cause) {
        return "cannot " + action + " the value of key " + describe(key) + ": " + reason(cause);
    }

    /** Returns one line. The messages of JSON parsers have several. */
    private static String reason(Exception failure) {
        return Objects.requireNonNullElse(failure.getMessage(), "")
                .lines()
                .findFirst()
                .orElseGet(failure::toString);
    }
}
