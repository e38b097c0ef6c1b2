package io.flaredb.etcd.auth;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.User;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Issues and verifies the tokens of one key space. A token is signed with a key of the policy, so
 * every node accepts it without a replicated session, until its user's password is set or that key
 * changes. Thread-safe.
 */
public final class Tokens {
    private static final int MAX_VERIFIED = 16_384;

    /** The user, the policy number and the signature. */
    private static final Pattern FORMAT =
            Pattern.compile("(([\\w.*+%-]{1,1536})\\.(\\d{1,18})\\.)([0-9a-f]{64})");

    /**
     * The purpose for which a token is presented. Two purposes accept a token whose key has been
     * discarded, if this object has verified it before. Such a key verifies no further token,
     * because it may have leaked.
     */
    public enum Use {
        /** Needs a valid token. */
        REQUEST,

        /**
         * A lease renewal, for which jetcd never logs in again. It continues until the user has a
         * different password.
         */
        RENEWAL,

        /**
         * The delivery to an existing watcher. It continues while authentication is disabled,
         * because its client could not log in again.
         */
        OPEN_WATCHER
    }

    /** The content of a token with a valid signature. */
    private record Claims(String user, long policyNumber, ByteString key, long versionBase) {}

    private final Cache<String, Claims> verified =
            CacheBuilder.newBuilder().maximumSize(MAX_VERIFIED).build();

    /** Returns the token of a user. The policy must be enabled. */
    public String issue(String user, Policy policy) {
        return sign(
                URLEncoder.encode(user, StandardCharsets.UTF_8)
                        + '.'
                        + policy.version().getNumber()
                        + '.',
                policy);
    }

    /** A restore can repeat the policy numbers, so it invalidates all tokens. */
    private static String sign(String claims, Policy policy) {
        return claims
                + Hashing.hmacSha256(policy.stored().getTokenKey().toByteArray())
                        .newHasher()
                        .putLong(policy.version().getVersionBase())
                        .putString(claims, StandardCharsets.UTF_8)
                        .hash();
    }

    /**
     * Replaces a token's signature with its hash, so that the result is no secret. Returns null if
     * the text is not such a token.
     */
    public static @Nullable String idOf(String token) {
        Matcher parts = FORMAT.matcher(token);
        return parts.matches()
                ? parts.group(1)
                        + Hashing.sha256().hashString(parts.group(4), StandardCharsets.UTF_8)
                : null;
    }

    /** Returns the user of a token, or null if a policy does not accept the token for that use. */
    public @Nullable User userOf(String id, Policy policy, Use use) {
        boolean outlivesKey =
                use == Use.RENEWAL || (use == Use.OPEN_WATCHER && !policy.isEnabled());
        Claims known = outlivesKey ? verified.getIfPresent(id) : null;
        Claims claims =
                known != null && known.versionBase() == policy.version().getVersionBase()
                        ? known
                        : verify(id, policy);
        User user = claims == null ? null : policy.find(claims.user());
        if (claims == null || user == null) {
            return null;
        }
        return claims.policyNumber() >= user.getPasswordVersion()
                        && (use == Use.RENEWAL
                                || claims.policyNumber() >= user.getRepetitionVersion())
                ? user
                : null;
    }

    /** Returns whether a token is genuine, and was issued under a later policy. */
    public boolean isNewerThan(String id, Policy policy) {
        Claims claims = verify(id, policy);
        return claims != null && claims.policyNumber() > policy.version().getNumber();
    }

    private @Nullable Claims verify(String id, Policy policy) {
        ByteString key = policy.stored().getTokenKey();
        long versionBase = policy.version().getVersionBase();
        Claims known = verified.getIfPresent(id);
        if (known != null) {
            return known.key().equals(key) && known.versionBase() == versionBase ? known : null;
        }
        Matcher parts = FORMAT.matcher(id);
        if (key.isEmpty()
                || !parts.matches()
                || !MessageDigest.isEqual(
                        bytesOf(id), bytesOf(idOf(sign(parts.group(1), policy))))) {
            return null;
        }
        String user = URLDecoder.decode(parts.group(2), StandardCharsets.UTF_8);
        Claims claims = new Claims(user, Long.parseLong(parts.group(3)), key, versionBase);
        // A token with a number from the future would outlive both its key and its password.
        if (claims.policyNumber() <= policy.version().getNumber()) {
            verified.put(id, claims);
        }
        return claims;
    }

    private static byte @Nullable [] bytesOf(@Nullable String id) {
        return id == null ? null : id.getBytes(StandardCharsets.UTF_8);
    }
}
