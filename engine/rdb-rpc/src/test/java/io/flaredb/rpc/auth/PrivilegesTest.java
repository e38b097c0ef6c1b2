package io.flaredb.rpc.auth;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.auth.Grant;
import io.flaredb.proto.auth.Permission;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PrivilegesTest {
    private static final byte[] ALPHABET = {0, 1, 2, (byte) 0xfe, (byte) 0xff};

    @Test
    void permissionsOfSeveralGrantsCombine() {
        Privileges privileges =
                new Privileges(
                        List.of(
                                grant(Bytes.utf8("a"), Permission.PERMISSION_READ),
                                grant(Bytes.utf8("ab"), Permission.PERMISSION_WRITE),
                                grant(Bytes.utf8("w"), Permission.PERMISSION_WRITE),
                                grant(Bytes.utf8("x"), Permission.PERMISSION_ADMIN),
                                grant(Bytes.EMPTY, Permission.PERMISSION_UNSPECIFIED)));

        assertThat(accessTo(privileges, "a")).containsExactly(KeyAccess.READ);
        assertThat(accessTo(privileges, "w")).containsExactly(KeyAccess.WRITE);
        assertThat(accessTo(privileges, "abc")).containsExactly(KeyAccess.values());
        assertThat(accessTo(privileges, "x")).containsExactly(KeyAccess.values());
        assertThat(accessTo(privileges, "b")).isEmpty();
        assertThat(privileges.isClusterAdmin()).isFalse();
    }

    @Test
    void readablePartsExcludeTheGapsBetweenGrants() {
        Privileges privileges = readerOf(Stream.of("a", "b", "d", "x").map(Bytes::utf8).toList());

        assertThat(privileges.readableParts(range("a1", "d1")))
                .containsExactly(range("a1", "c"), range("d", "d1"));
        assertThat(privileges.readableParts(range("c", "d"))).isEmpty();
        assertThat(privileges.readableParts(range("y", ""))).isEmpty();
        assertThat(Privileges.ALL.readableParts(KeyRange.ALL)).containsExactly(KeyRange.ALL);
    }

    @Test
    void rangeMaySpanAdjacentGrantsButNoGap() {
        Privileges privileges = readerOf(Stream.of("a", "b", "d").map(Bytes::utf8).toList());

        assertThat(privileges.allows(KeyAccess.READ, range("a1", "c"))).isTrue();
        assertThat(privileges.allows(KeyAccess.READ, range("a1", "c\0"))).isFalse();
        assertThat(privileges.allows(KeyAccess.READ, range("b", "e"))).isFalse();
        assertThat(privileges.allows(KeyAccess.READ, range("d", ""))).isFalse();
        assertThat(privileges.allows(KeyAccess.READ, range("", "b"))).isFalse();
    }

    @Test
    void allowsExactlyTheKeysWithAGrantedPrefix() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        List<Bytes> keys = new ArrayList<>(List.of(Bytes.EMPTY));
        for (int i = 0; keys.get(i).size() < 3; i++) {
            for (byte next : ALPHABET) {
                byte[] key = Arrays.copyOf(keys.get(i).toByteArray(), keys.get(i).size() + 1);
                key[key.length - 1] = next;
                keys.add(Bytes.wrap(key));
            }
        }
        for (int round = 0; round < 300; round++) {
            List<Bytes> prefixes =
                    random.ints(random.nextInt(8), 0, 31).mapToObj(keys::get).toList();
            Privileges privileges = readerOf(prefixes);
            KeyRange range =
                    new KeyRange(keys.get(random.nextInt(31)), keys.get(random.nextInt(31)));
            boolean isRangeAllowed = privileges.allows(KeyAccess.READ, range);
            for (Bytes key : keys) {
                ByteString bytes = ByteString.copyFrom(key.toByteArray());
                boolean isGranted =
                        prefixes.stream()
                                .anyMatch(prefix ->
                                        bytes.startsWith(
                                                ByteString.copyFrom(prefix.toByteArray())));
                assertThat(privileges.allows(KeyAccess.READ, key))
                        .as("seed %d", seed)
                        .isEqualTo(isGranted);
                assertThat(isRangeAllowed && range.contains(key) && !isGranted)
                        .as("seed %d", seed)
                        .isFalse();
            }
            assertThat(prefixes)
                    .as("seed %d", seed)
                    .allMatch(prefix ->
                            privileges.allows(KeyAccess.READ, KeyRange.startingWith(prefix)));
        }
    }

    private static Stream<KeyAccess> accessTo(Privileges privileges, String key) {
        return Stream.of(KeyAccess.values())
                .filter(access -> privileges.allows(access, Bytes.utf8(key)));
    }

    private static Privileges readerOf(List<Bytes> prefixes) {
        return new Privileges(
                prefixes.stream()
                        .map(prefix -> grant(prefix, Permission.PERMISSION_READ))
                        .toList());
    }

    private static Grant grant(Bytes prefix, Permission permission) {
        return Grant.newBuilder()
                .setPrefix(ByteString.copyFrom(prefix.toByteArray()))
                .setPermission(permission)
                .build();
    }

    private static KeyRange range(String start, String end) {
        return new KeyRange(Bytes.utf8(start), Bytes.utf8(end));
    }
}
