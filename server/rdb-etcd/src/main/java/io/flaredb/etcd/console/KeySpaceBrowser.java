package io.flaredb.etcd.console;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.FlareDb;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.client.lease.Lease;
import io.flaredb.console.keys.ConsoleUser;
import io.flaredb.console.keys.EtcdBrowser;
import io.flaredb.console.keys.EtcdBrowserProvider;
import io.flaredb.console.keys.KeyBrowser;
import io.flaredb.console.keys.ValueExcerpt;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.proto.KeyPageRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeasePage;
import io.flaredb.etcd.proto.LeasePageRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.proxy.KvProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Reads a key space and revokes its leases for the web console, on behalf of its user. */
public final class KeySpaceBrowser implements EtcdBrowser {
    private final ConsoleUser user;
    private final ExtensionClient cluster;
    private final Namespace namespace;

    public KeySpaceBrowser(ConsoleUser user, ExtensionClient cluster, Namespace namespace) {
        this.user = user;
        this.cluster = cluster;
        this.namespace = namespace;
    }

    /** The service that the console loads. */
    public static final class Factory implements EtcdBrowserProvider {
        @Override
        public EtcdBrowser open(ConsoleUser user, FlareDb asNode, String keySpace) {
            return new KeySpaceBrowser(
                    user, ExtensionClient.of(asNode), Namespace.of(KeySpaceLayout.TYPE, keySpace));
        }
    }

    @Override
    public KeyListing keys(KeyRange range) {
        List<Key> rows = new ArrayList<>();
        long valueBytes = 0;
        KeyRange rest = range;
        while (rows.size() <= PAGE_SIZE) {
            List<Key> page =
                    firstKeys(
                            rest,
                            PAGE_SIZE + 1 - rows.size(),
                            valueBytes >= KeyBrowser.PAGE_VALUE_BYTES);
            if (page.isEmpty()) {
                return new KeyListing(rows, null);
            }
            rows.addAll(page);
            valueBytes +=
                    page.stream()
                            .map(Key::value)
                            .filter(Objects::nonNull)
                            .mapToLong(ValueExcerpt::sizeBytes)
                            .sum();
            rest = new KeyRange(page.getLast().key().next(), range.endExclusive());
        }
        return new KeyListing(rows.subList(0, PAGE_SIZE), rows.getLast().key());
    }

    @Override
    public Optional<Key> first(KeyRange range, boolean keysOnly) {
        return firstKeys(range, 1, keysOnly).stream().findFirst();
    }

    /** Returns one response, from the first readable part of a range that has keys. */
    private List<Key> firstKeys(KeyRange range, int limit, boolean keysOnly) {
        for (KeyRange part : user.readable(range)) {
            var request =
                    KeyPageRequest.newBuilder()
                            .setKey(boundOf(part.startInclusive()))
                            .setRangeEnd(boundOf(part.endExclusive()))
                            .setLimit(limit)
                            .setKeysOnly(keysOnly);
            List<KeyValue> entries =
                    read(KeySpaceRequest.newBuilder().setKeyPage(request)).getRange().getKvsList();
            if (!entries.isEmpty()) {
                return entries.stream()
                        .map(each ->
                                keyOf(
                                        each,
                                        keysOnly
                                                ? null
                                                : ValueExcerpt.preview(
                                                        ByteStrings.toBytes(each.getValue()))))
                        .toList();
            }
        }
        return List.of();
    }

    @Override
    public Optional<Key> get(Bytes key) {
        return read(RangeRequest.newBuilder().setKey(ByteStrings.toProto(key)))
                .getRange()
                .getKvsList()
                .stream()
                .findFirst()
                .map(each ->
                        keyOf(each, ValueExcerpt.forEditor(ByteStrings.toBytes(each.getValue()))));
    }

    @Override
    public LeaseListing leases(long afterId) {
        List<Lease> leases = leasesOf(read(LeasePageRequest.newBuilder().setFromId(afterId + 1)));
        return leases.size() > PAGE_SIZE
                ? new LeaseListing(leases.subList(0, PAGE_SIZE), leases.get(PAGE_SIZE - 1).id())
                : new LeaseListing(leases, null);
    }

    @Override
    public Optional<LeaseDetails> lease(long id) {
        LeasePage page = read(LeasePageRequest.newBuilder().setFromId(id).setWithKeys(true));
        List<Bytes> keys =
                page.getKeysList().stream().limit(PAGE_SIZE).map(ByteStrings::toBytes).toList();
        return leasesOf(page).stream()
                .findFirst()
                .map(lease -> new LeaseDetails(lease, keys, page.getKeysCount() > PAGE_SIZE));
    }

    @Override
    public void revoke(long id) {
        var request =
                KeySpaceRequest.newBuilder()
                        .setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(id));
        parse(
                cluster.write(
                        namespace,
                        request.build().toByteString(),
                        KvProxy.userOf(user.identity())));
    }

    private KeySpaceResponse read(RangeRequest.Builder range) {
        return read(KeySpaceRequest.newBuilder().setRange(range));
    }

    private LeasePage read(LeasePageRequest.Builder page) {
        return read(KeySpaceRequest.newBuilder().setLeasePage(page.setLimit(PAGE_SIZE + 1)))
                .getLeasePage();
    }

    private KeySpaceResponse read(KeySpaceRequest.Builder request) {
        return parse(
                cluster.read(
                        namespace,
                        request.build().toByteString(),
                        KvProxy.userOf(user.identity())));
    }

    @CanIgnoreReturnValue
    private static KeySpaceResponse parse(ByteString payload) {
        KeySpaceResponse response = Payloads.parse(KeySpaceResponse.parser(), payload);
        if (response.hasError()) {
            throw new InvalidRequestException(response.getError().getMessage());
        }
        return response;
    }

    private static Key keyOf(KeyValue entry, @Nullable ValueExcerpt value) {
        return new Key(
                ByteStrings.toBytes(entry.getKey()),
                entry.getVersion(),
                entry.getCreateRevision(),
                entry.getModRevision(),
                value,
                entry.getLease() == 0 ? null : Long.toHexString(entry.getLease()));
    }

    private static List<Lease> leasesOf(LeasePage page) {
        return page.getLeasesList().stream()
                .map(each ->
                        new Lease(
                                Long.toHexString(each.getId()),
                                Duration.ofMillis(each.getTtlMs()),
                                Duration.ofMillis(each.getRemainingMs()),
                                each.getOwner()))
                .toList();
    }

    private static ByteString boundOf(Bytes key) {
        return key.isEmpty() ? KeySpaceLayout.ZERO_BYTE : ByteStrings.toProto(key);
    }
}
