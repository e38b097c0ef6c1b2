package io.flaredb.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Int64Value;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.etcd.backup.EtcdBackupCheck;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.kv.lease.LeaseRecord;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.proto.verify.BackupCheck.NamespaceConverter;
import io.flaredb.rpc.bytes.ByteStrings;
import org.junit.jupiter.api.Test;

/** Converts records of backup format 1 that the released samples do not have. */
class EtcdBackupConverterTest {
    private static final KeySpaceLayout LAYOUT = new KeySpaceLayout(EtcdServer.namespaceOf("old"));

    private final NamespaceConverter converter =
            new EtcdBackupCheck()
                    .convert(
                            BackupNamespace.newBuilder()
                                    .setType(KeySpaceLayout.TYPE)
                                    .setName("old")
                                    .build(),
                            1)
                    .orElseThrow();

    @Test
    void countsTheLeasesOfEachUser() {
        long id = 0;
        for (String owner : new String[] {"alice", "", "alice"}) {
            Bytes lease = new LeaseRecord(1_000, MvccReader.NOT_STARTED, 0, owner).encode();
            converter.examine(entry(LAYOUT.lease(++id), ByteStrings.toProto(lease)));
        }
        BackupEntry state =
                entry(
                        LAYOUT.state(),
                        KeySpaceState.newBuilder().setLeaseCount(3).build().toByteString());

        assertThat(converter.convert(state))
                .containsExactly(
                        entry(LAYOUT.leaseCount("alice"), Int64Value.of(2).toByteString()), state);
    }

    @Test
    void doesNotCallAKeyCorruptThatIsTooLongForThisRelease() {
        var change = KeyChange.newBuilder().setKey(ByteString.copyFrom(new byte[20_000])).build();
        BackupEntry entry = entry(LAYOUT.change(ChangePosition.startOf(2)), change.toByteString());

        assertThatThrownBy(() -> converter.examine(entry))
                .isInstanceOf(RequestRejectedException.class)
                .hasMessageContaining("a key of 20000 bytes");
    }

    private static BackupEntry entry(Bytes key, ByteString value) {
        return BackupEntry.newBuilder()
                .setExtension(true)
                .setKey(ByteStrings.toProto(key))
                .setValue(value)
                .build();
    }
}
