package io.flaredb.etcd.auth;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.common.hash.HashCode;
import com.google.common.hash.HashFunction;
import com.google.common.hash.Hashing;
import com.google.common.io.BaseEncoding;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.request.RequestContext;
import io.grpc.Status;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.bouncycastle.crypto.generators.OpenBSDBCrypt;
import org.jspecify.annotations.Nullable;

/**
 * Computes and checks bcrypt hashes on a bounded share of the CPUs. The pairs of IP address and
 * user take turns, so guesses hardly delay the logins of another address or user. Thread-safe.
 */
public final class Passwords {
    /** The default of etcd. A hash takes about 70 ms, and each step doubles that. */
    private static final int COST = 10;

    static final int MAX_COST = 15;
    static final int KEY_BYTES = 32;
    private static final int MAX_PASSWORD_BYTES = 72;
    private static final int SALT_BYTES = 16;
    private static final int MAX_VERIFIED = 4_096;
    private static final Pattern HASH =
            Pattern.compile("\\$2[aby]\\$(0[4-9]|[1-3]\\d)\\$[./A-Za-z0-9]{53}");
    private static final SecureRandom RANDOM = new SecureRandom();

    private static final int CPUS = Math.max(1, Runtime.getRuntime().availableProcessors() / 4);
    private static final Capacity OF_PROCESS =
            new Capacity(new Semaphore(CPUS, true), 1_024, new AtomicInteger());

    /** The CPUs and the queue that all key spaces share. */
    record Capacity(Semaphore cpus, int maxWaiting, AtomicInteger waiting) {}

    /** The calls from one IP address for one user. */
    private record Source(@Nullable InetAddress address, String hash) {}

    private final Executor threads;
    private final Capacity capacity;
    private final Multiset<Source> waiting = HashMultiset.create(); // guarded by this
    private final LoadingCache<Source, Semaphore> turns =
            CacheBuilder.newBuilder()
                    .weakValues()
                    .build(CacheLoader.from(() -> new Semaphore(1, true)));

    /** etcd's clients log in for each command or stream, so a correct password is hashed once. */
    private final Cache<HashCode, Boolean> verified =
            CacheBuilder.newBuilder().maximumSize(MAX_VERIFIED).build();

    private final HashFunction fingerprints = Hashing.hmacSha256(newKey().toByteArray());

    /**
     * @param threads starts a thread for each task
     */
    public Passwords(Executor threads) {
        this(threads, OF_PROCESS);
    }

    /** Creates an instance with custom limits. Visible for tests. */
    Passwords(Executor threads, Capacity capacity) {
        this.threads = threads;
        this.capacity = capacity;
    }

    /** Returns a random key of 256 bits. */
    public static ByteString newKey() {
        byte[] key = new byte[KEY_BYTES];
        RANDOM.nextBytes(key);
        return ByteString.copyFrom(key);
    }

    /** Returns the cost of a bcrypt hash, or 0 if it is malformed. */
    static int costOf(ByteString hash) {
        Matcher parts = HASH.matcher(hash.toStringUtf8());
        return parts.matches() ? Integer.parseInt(parts.group(1)) : 0;
    }

    /**
     * Decodes the {@code hashedPassword} of a request. An empty one matches no password.
     *
     * @throws EtcdException if it is malformed, or too expensive for a login
     */
    public static ByteString decodeHash(String base64) {
        if (base64.isEmpty()) {
            return ByteString.EMPTY;
        }
        ByteString hash =
                BaseEncoding.base64().canDecode(base64)
                        ? ByteString.copyFrom(BaseEncoding.base64().decode(base64))
                        : ByteString.EMPTY;
        int cost = costOf(hash);
        if (cost == 0) {
            throw new EtcdException(
                    Status.INVALID_ARGUMENT,
                    "flaredb: hashedPassword is malformed; it must be a bcrypt hash in Base64");
        }
        if (cost > MAX_COST) {
            throw EtcdException.limitExceeded(
                    "hashedPassword has the bcrypt cost %d; the maximum is %d"
                            .formatted(cost, MAX_COST));
        }
        return hash;
    }

    /** Hashes a new password. Throws {@link EtcdException} if too many calls are waiting. */
    public CompletableFuture<ByteString> hash(ByteString password, RequestContext call) {
        if (password.size() > MAX_PASSWORD_BYTES) {
            throw new EtcdException(Status.UNKNOWN, "bcrypt: password length exceeds 72 bytes");
        }
        byte[] salt = newKey().substring(0, SALT_BYTES).toByteArray();
        return run(
                enter(call, ""),
                () ->
                        ByteString.copyFromUtf8(
                                OpenBSDBCrypt.generate("2a", password.toByteArray(), salt, COST)));
    }

    /** Checks a password, of which bcrypt uses only the start. Throws like {@link #hash}. */
    public CompletableFuture<Boolean> matches(
            ByteString password, ByteString hash, RequestContext call) {
        int cost = costOf(hash);
        if (cost == 0) {
            return CompletableFuture.completedFuture(false);
        }
        if (cost > MAX_COST) {
            throw EtcdException.limitExceeded(
                    "the password's hash has the bcrypt cost %d; the maximum is %d, so change the password"
                            .formatted(cost, MAX_COST));
        }
        byte[] used =
                password.substring(0, Math.min(password.size(), MAX_PASSWORD_BYTES)).toByteArray();
        HashCode login =
                fingerprints.newHasher().putBytes(hash.toByteArray()).putBytes(used).hash();
        Source source = enter(call, hash.toStringUtf8()); // the bytes share the memory of a policy
        // Each miss takes a place in the queue and is hashed, also after a cancellation. Otherwise
        // the cache would test guesses at the speed of the network.
        if (verified.getIfPresent(login) != null) {
            leave(source);
            return CompletableFuture.completedFuture(true);
        }
        return run(
                source,
                () -> {
                    // An earlier call in the queue may have had the same password.
                    if (verified.getIfPresent(login) == null
                            && !OpenBSDBCrypt.checkPassword(source.hash(), used)) {
                        return false;
                    }
                    verified.put(login, true);
                    return true;
                });
    }

    /**
     * Returns whether a hash is already that of a new password. Unlike {@link #matches}, it rejects
     * no hash, so that one that is too expensive can be replaced.
     */
    public CompletableFuture<Boolean> isUnchanged(
            ByteString password, ByteString hash, RequestContext call) {
        return password.size() > MAX_PASSWORD_BYTES || costOf(hash) > MAX_COST
                ? CompletableFuture.completedFuture(false)
                : matches(password, hash, call);
    }

    /**
     * The second half of the queue is for sources that have no other call in it. Each key space
     * also has a few reserved places, so that another one cannot block its logins.
     */
    private synchronized Source enter(RequestContext call, String hash) {
        Source source =
                new Source(
                        call.caller().address() instanceof InetSocketAddress remote
                                ? remote.getAddress()
                                : null,
                        hash);
        int maxWaiting = capacity.maxWaiting();
        int total = capacity.waiting().get();
        int share = total < maxWaiting / 2 ? maxWaiting / 4 : 1;
        boolean isReserved = waiting.size() < maxWaiting / 64;
        if (!isReserved && (total >= maxWaiting || waiting.count(source) >= share)) {
            throw new EtcdException(RejectionReason.LOGIN_QUEUE);
        }
        capacity.waiting().incrementAndGet();
        waiting.add(source);
        return source;
    }

    private synchronized void leave(Source source) {
        capacity.waiting().decrementAndGet();
        waiting.remove(source);
    }

    private <T> CompletableFuture<T> run(Source source, Supplier<T> work) {
        Semaphore turn = turns.getUnchecked(source);
        return CompletableFuture.supplyAsync(
                () -> {
                    turn.acquireUninterruptibly();
                    capacity.cpus().acquireUninterruptibly();
                    try {
                        return work.get();
                    } finally {
                        capacity.cpus().release();
                        turn.release();
                        leave(source);
                    }
                },
                threads);
    }
}
