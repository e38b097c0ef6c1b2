package io.flaredb.it.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.Member;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.it.process.FlareProcess;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Calls the members of one cluster, and checks the fields that differ between clusters. */
final class ClusterObserver implements AutoCloseable {
    private final List<String> addresses;
    private final List<ManagedChannel> channels;
    private final Map<Integer, Long> memberIds = new HashMap<>();
    private int selected;
    private long clusterId;
    private long term = 1;

    ClusterObserver(List<String> addresses) {
        this.addresses = addresses;
        this.channels =
                addresses.stream()
                        .map(each ->
                                Grpc.newChannelBuilder(each, InsecureChannelCredentials.create())
                                        .build())
                        .toList();
    }

    /** Directs the next calls to a member. */
    void select(int index) {
        selected = index;
        channel().resetConnectBackoff();
    }

    ManagedChannel channel() {
        return channels.get(selected);
    }

    /** Waits until the selected member can read linearizably. */
    void awaitLeader() {
        await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
                .untilAsserted(() ->
                        checkHeader(
                                KVGrpc.newBlockingStub(channel())
                                        .range(
                                                RangeRequest.newBuilder()
                                                        .setKey(ByteString.copyFromUtf8("k"))
                                                        .build())
                                        .getHeader()));
    }

    /** Waits until the members have applied the same entries, so that stale reads are current. */
    void awaitReplication(List<Integer> members) {
        await().atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> members.stream().map(this::appliedIndexOf).distinct().count() == 1);
    }

    private long appliedIndexOf(int index) {
        return MaintenanceGrpc.newBlockingStub(channels.get(index))
                .withWaitForReady()
                .status(StatusRequest.getDefaultInstance())
                .getRaftAppliedIndex();
    }

    /** Checks that the IDs are stable, and that the term does not fall, as Patroni does. */
    void checkHeader(ResponseHeader header) {
        clusterId = clusterId == 0 ? header.getClusterId() : clusterId;
        assertThat(header.getClusterId()).isNotZero().isEqualTo(clusterId);
        checkMemberId(selected, header.getMemberId());
        assertThat(header.getRaftTerm())
                .as("term of member %d", selected)
                .isGreaterThanOrEqualTo(term);
        term = header.getRaftTerm();
    }

    private void checkMemberId(int index, long id) {
        assertThat(id).isNotZero().isEqualTo(memberIds.computeIfAbsent(index, _ -> id));
        assertThat(memberIds.values()).doesNotHaveDuplicates();
    }

    /** Replaces each member with its index. */
    List<Member> normalize(List<Member> members) {
        return members.stream()
                .map(this::indexOf)
                .sorted()
                .map(index -> Member.newBuilder().setID(index).build())
                .toList();
    }

    private int indexOf(Member member) {
        assertThat(member.getName()).isNotEmpty();
        assertThat(member.getPeerURLsList()).hasSize(1);
        assertThat(member.getClientURLsList()).hasSize(1);
        int index = addresses.indexOf(member.getClientURLs(0).substring("http://".length()));
        checkMemberId(index, member.getID());
        return index;
    }

    @Override
    public void close() {
        channels.forEach(ManagedChannel::shutdownNow);
    }
}
