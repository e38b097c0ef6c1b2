package io.flaredb.jetcd;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.election.LeaderKey;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

/** Calls each of jetcd's services at the URL in its argument, and prints the results. */
public final class JetcdProgram {
    private JetcdProgram() {}

    public static void main(String[] args) throws Exception {
        try (Client client = Client.builder().endpoints(args[0]).build()) {
            KV kv = client.getKVClient();
            long first = kv.put(bytes("jetcd/a"), bytes("1")).get().getHeader().getRevision();
            for (int i = 0; i < 2; i++) {
                var swap =
                        kv.txn()
                                .If(
                                        new Cmp(
                                                bytes("jetcd/a"),
                                                Cmp.Op.EQUAL,
                                                CmpTarget.modRevision(first)))
                                .Then(Op.put(bytes("jetcd/a"), bytes("2"), PutOption.DEFAULT));
                print("txn", swap.commit().get().isSucceeded());
            }
            print(
                    "past",
                    text(
                            kv.get(
                                            bytes("jetcd/a"),
                                            GetOption.builder().withRevision(first).build())
                                    .get()
                                    .getKvs()
                                    .getFirst()));

            long lease = client.getLeaseClient().grant(600).get().getID();
            kv.put(bytes("jetcd/b"), bytes("3"), PutOption.builder().withLeaseId(lease).build())
                    .get();
            print("keep-alive", client.getLeaseClient().keepAliveOnce(lease).get().getTTL());
            coordinate(client, lease);
            client.getLeaseClient().revoke(lease).get();

            watch(client, first);
            print("members", client.getClusterClient().listMember().get().getMembers().size());
            print(
                    "version",
                    client.getMaintenanceClient().statusMember(args[0]).get().getVersion());
        }
        System.exit(0); // jetcd leaves threads running
    }

    private static void coordinate(Client client, long lease) throws Exception {
        ByteSequence held = client.getLockClient().lock(bytes("lock"), lease).get().getKey();
        print("lock", held.toString(UTF_8).equals("lock/" + Long.toHexString(lease)));
        client.getLockClient().unlock(held).get();

        LeaderKey leader =
                client.getElectionClient()
                        .campaign(bytes("election"), lease, bytes("old"))
                        .get()
                        .getLeader();
        client.getElectionClient().proclaim(leader, bytes("new")).get();
        print(
                "leader",
                client.getElectionClient()
                        .leader(bytes("election"))
                        .get()
                        .getKv()
                        .getValue()
                        .toString(UTF_8));
        client.getElectionClient().resign(leader).get();
    }

    private static void watch(Client client, long revision) throws InterruptedException {
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        try (var ignored =
                client.getWatchClient()
                        .watch(
                                bytes("jetcd/"),
                                WatchOption.builder().isPrefix(true).withRevision(revision).build(),
                                response ->
                                        response.getEvents()
                                                .forEach(each ->
                                                        events.add(
                                                                each.getEventType()
                                                                        + " "
                                                                        + text(
                                                                                each
                                                                                        .getKeyValue()))))) {
            for (int i = 0; i < 4; i++) {
                print("event", events.take());
            }
        }
    }

    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, UTF_8);
    }

    private static String text(KeyValue entry) {
        return entry.getKey().toString(UTF_8) + '=' + entry.getValue().toString(UTF_8);
    }

    @SuppressWarnings("SystemOut")
    private static void print(String name, Object value) {
        System.out.println(name + ": " + value);
    }
}
