package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the clients in examples/nodejs and examples/python beside a Java client, and kills their
 * node. npm downloads the dependencies of the first. {@code -Dflaredb.it.python} selects a Python.
 */
@Tag("full")
@Timeout(600)
class OtherLanguagesIT {
    private static final Bytes LOCK = Bytes.utf8("lock");
    private static final Bytes AWAITED_LOCK = Bytes.utf8("awaited");
    private static final Duration TTL = Duration.ofMinutes(5);

    /** Watches, counts, holds one lock and waits for another, until it sees the value "stop". */
    private static final String NODE_JS_SCRIPT =
            """
            import { setTimeout as sleep } from "node:timers/promises";
            import { FlareDb } from "./flaredb.js";

            const db = new FlareDb(process.argv[2], 60000);
            let stopped = false;
            async function watch() {
              for await (const event of db.watch("events/", "events0")) {
                console.log(`event ${event.type.endsWith("PUT") ? event.value : event.type}`);
                if (`${event.value}` === "stop") break;
              }
              stopped = true;
            }
            async function count() {
              while (!stopped) console.log(`count ${await db.increment("counter")}`);
            }
            async function hold(name, ttlMs) {
              const lock = await db.lock(name, { ttlMs });
              console.log(`${name} ${lock.token}`);
              while (!stopped) await sleep(50);
              console.log(`${name}-held ${lock.isHeld()}`);
              await lock.release();
            }
            await Promise.all([watch(), hold("lock", 30000), hold("awaited", 5000), ...Array.from({ length: 4 }, count)]);
            db.close();
            """;

    /** The same. */
    private static final String PYTHON_SCRIPT =
            """
            import os, sys, threading
            from concurrent.futures import ThreadPoolExecutor
            from flaredb import FlareDb
            from watchpb_pb2 import WATCH_EVENT_TYPE_PUT, WatchEventType

            db = FlareDb(sys.argv[1], 60)
            stopped = threading.Event()
            def log(label, value):
                os.write(1, f"{label} {value}\\n".encode())
            def watch():
                for event in db.watch(b"events/", b"events0"):
                    is_put = event.type == WATCH_EVENT_TYPE_PUT
                    log("event", event.value.decode() if is_put else WatchEventType.Name(event.type))
                    if event.value == b"stop":
                        return stopped.set()
            def count():
                while not stopped.is_set():
                    log("count", db.increment(b"counter"))
            def hold(name, ttl):
                with db.lock(name.encode(), ttl) as lock:
                    log(name, lock.token)
                    stopped.wait()
                    log(name + "-held", str(lock.is_held()).lower())
            tasks = [watch, lambda: hold("lock", 30), lambda: hold("awaited", 5)] + [count] * 4
            list(ThreadPoolExecutor(len(tasks)).map(lambda task: task(), tasks))
            db.close()
            """;

    /** A fake node denies the second renewal of one lock. The renewals of another are the clock. */
    private static final String NODE_JS_LOSS_SCRIPT =
            """
            import grpc from "@grpc/grpc-js";
            import protoLoader from "@grpc/proto-loader";
            import { setTimeout as sleep } from "node:timers/promises";
            import { FlareDb } from "./flaredb.js";

            const renewals = { lost: 0, clock: 0 };
            const server = new grpc.Server();
            server.addService(protoLoader.loadSync(process.argv[2])["flaredb.kv.v1.FlareLock"], {
              Acquire: ({ request: { name } }, respond) => respond(null, { lock: { name } }),
              Renew: ({ request: { name } }, respond) =>
                respond(null, { held: ++renewals[name] !== 2 || `${name}` === "clock" }),
            });
            const port = await new Promise((resolve) =>
              server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (_, bound) => resolve(bound)));
            const db = new FlareDb(`127.0.0.1:${port}`);
            await db.lock("clock", { ttlMs: 3000 });
            const lock = await db.lock("lost", { ttlMs: 3000 });
            while (renewals.lost < 2) await sleep(50);
            for (const end = renewals.clock + 3; renewals.clock < end; ) await sleep(50);
            console.log(lock.isHeld(), renewals.lost);
            process.exit();
            """;

    /** The third renewal would succeed, and would end the loop. */
    private static final String PYTHON_LOSS_SCRIPT =
            """
            from flaredb import HeldLock
            from lockpb_pb2 import AcquireLockResponse, RenewLockResponse

            class FakeDb:
                renewals = 0
                def _call(self, *args):
                    self.renewals += 1
                    if self.renewals == 3:
                        lock.released.set()
                    return RenewLockResponse(held=self.renewals != 2)
            db = FakeDb()
            lock = HeldLock(db, AcquireLockResponse(), 1)
            lock.keep_renewing()
            print(lock.is_held(), db.renewals)
            """;

    @TempDir Path directory;

    @Test
    void nodeJsClientKeepsItsLockWatchAndCountsWhenItsNodeIsKilled() throws Exception {
        if (!succeeds("sh", "-c", "command -v node && command -v npm")) {
            Prerequisites.skipOrFail("Node.js and npm");
        }
        Path example =
                copyExample("nodejs", "package.json", "package-lock.json", "flaredb.js", "demo.js");
        var _ =
                outputOf(
                        start(
                                "npm",
                                "ci",
                                "--prefix",
                                example.toString(),
                                "--prefer-offline",
                                "--ignore-scripts",
                                "--no-audit"));

        Path loss = Files.writeString(example.resolve("loss.js"), NODE_JS_LOSS_SCRIPT);
        Path proto = directory.resolve("protocol/rdb-proto/src/main/protobuf/lockpb.proto");
        assertThat(outputOf(start("node", loss.toString(), proto.toString())))
                .as("a lost lock stays lost")
                .isEqualTo("false 2");

        run(
                "node",
                Files.writeString(example.resolve("test.js"), NODE_JS_SCRIPT),
                example.resolve("demo.js"));
    }

    @Test
    void pythonClientKeepsItsLockWatchAndCountsWhenItsNodeIsKilled() throws Exception {
        Path example = copyExample("python", "flaredb.py", "demo.py");
        // Debian's grpc_tools is too old for optional fields, but its protoc is not.
        String generate =
                """
                set -e; "$0" -c 'import grpc, google.protobuf'; cd "$1"
                set -- -I ../../protocol/rdb-proto/src/main/protobuf --python_out=. metapb.proto kvrpc.proto watchpb.proto lockpb.proto
                "$0" -m grpc_tools.protoc "$@" || protoc "$@"
                """;
        String python =
                Stream.of(System.getProperty("flaredb.it.python", "python3"), "/usr/bin/python3")
                        .filter(each -> succeeds("sh", "-c", generate, each, example.toString()))
                        .findFirst()
                        .orElse("");
        if (python.isEmpty()) {
            Prerequisites.skipOrFail("Python with grpcio, and grpcio-tools or protoc");
        }
        System.out.println("using " + python);

        Path loss = Files.writeString(example.resolve("loss.py"), PYTHON_LOSS_SCRIPT);
        assertThat(outputOf(start(python, loss.toString())))
                .as("a lost lock stays lost")
                .isEqualTo("False 2");

        run(
                python,
                Files.writeString(example.resolve("test.py"), PYTHON_SCRIPT),
                example.resolve("demo.py"));
    }

    private void run(String interpreter, Path script, Path demo) throws Exception {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            FlareDb db = cluster.client();
            Node victim = awaitLeaderOfEverything(cluster, db);
            String endpoints = victim.spec().address() + "," + cluster.endpoints();
            HeldLock first = db.recipes().lock(LOCK, TTL).acquire();
            HeldLock awaited = db.recipes().lock(AWAITED_LOCK, TTL).acquire();
            List<String> events = new ArrayList<>(List.of("WATCH_EVENT_TYPE_SYNCED"));

            try (FlareProcess client = start(interpreter, script.toString(), endpoints)) {
                awaitLines(client, "event", 1);
                awaitKeys(db, LOCK, 2);
                awaitKeys(db, AWAITED_LOCK, 2);
                CompletableFuture<HeldLock> third = db.recipes().lock(LOCK, TTL).async().acquire();
                awaitKeys(db, LOCK, 3);
                first.close();
                long token = Long.parseLong(awaitLines(client, "lock", 1).getFirst());
                assertThat(token).isGreaterThan(first.token());

                writeEvents(db, events);
                awaitLines(client, "count", 100);
                client.pause(); // so that it misses events
                victim.kill();
                writeEvents(db, events);
                client.resume();
                writeEvents(db, events);
                awaitLines(client, "count", lines(client.stdout(), "count").size() + 100);

                // The retry of the waiting call follows the place that the dead node had taken.
                awaited.close();
                assertThat(Long.parseLong(awaitLines(client, "awaited", 1).getFirst()))
                        .isGreaterThan(awaited.token());
                awaitRenewal(db);
                assertThat(db.cas().get(LOCK).orElseThrow().version()).isEqualTo(token);
                assertThat(third).isNotDone();

                writeEvent(db, events, "stop");
                String output = outputOf(client);
                assertThat(lines(output, "lock-held")).containsExactly("true");
                assertThat(third.get().token()).isGreaterThan(token);
                assertThat(lines(output, "event")).isEqualTo(events);
                long count = db.cas().increment(Bytes.utf8("counter"), 0).value();
                assertThat(lines(output, "count").stream().map(Long::valueOf).sorted().toList())
                        .isEqualTo(LongStream.rangeClosed(1, count).boxed().toList());
            }

            assertThat(outputOf(start(interpreter, demo.toString(), endpoints)))
                    .matches("get: Ada\nlocked with token \\d+\nvisits: 1\nwatch: user/1 = Ada");
        }
    }

    private static Node awaitLeaderOfEverything(NodeCluster cluster, FlareDb db) {
        await("three PD members")
                .atMost(FlareProcess.DEADLINE)
                .until(() ->
                        cluster.nodes().stream()
                                .allMatch(node ->
                                        NodeCluster.clusterInfo(node)
                                                .filter(info ->
                                                        info.hasResponder()
                                                                && info.getLeaderId() != 0
                                                                && info.getMembersCount() == 3)
                                                .isPresent()));
        Node leader = cluster.awaitPdLeader();
        db.cluster().transferLeader(db.cluster().regions().getFirst().id(), leader.storeId());
        return leader;
    }

    private static void writeEvents(FlareDb db, List<String> events) {
        for (int i = 0; i < 20; i++) {
            writeEvent(db, events, Integer.toString(events.size()));
        }
    }

    /** Overwrites one key, so that a watch that starts again instead of resuming loses events. */
    private static void writeEvent(FlareDb db, List<String> events, String value) {
        db.cas().put(Bytes.utf8("events/key"), Bytes.utf8(value));
        events.add(value);
    }

    private static void awaitKeys(FlareDb db, Bytes lock, long count) {
        await().until(() -> db.cas().count(KeyRange.startingWith(lock)) == count);
    }

    private static void awaitRenewal(FlareDb db) {
        LeaseId lease = db.cas().get(LOCK).orElseThrow().lease().orElseThrow();
        var last = new AtomicReference<>(TTL);
        await().until(() -> {
            Duration remaining = db.leases().inspect(lease, 0).orElseThrow().remaining();
            return remaining.compareTo(last.getAndSet(remaining)) > 0;
        });
    }

    private static List<String> awaitLines(FlareProcess client, String label, int count) {
        await(label)
                .atMost(FlareProcess.DEADLINE)
                .until(() -> lines(client.stdout(), label).size() >= count || !client.isAlive());
        assertThat(client.isAlive()).as(client.stderr()).isTrue();
        return lines(client.stdout(), label);
    }

    private static List<String> lines(String output, String label) {
        return output.lines()
                .filter(line -> line.startsWith(label + " "))
                .map(line -> line.substring(label.length() + 1))
                .toList();
    }

    /** Copies an example, so that the source tree stays unchanged. */
    private Path copyExample(String language, String... files) throws IOException {
        Path example = Files.createDirectories(directory.resolve("examples").resolve(language));
        for (String file : files) {
            Files.copy(
                    Installation.root().resolve("examples").resolve(language).resolve(file),
                    example.resolve(file));
        }
        Files.createSymbolicLink(
                directory.resolve("protocol"), Installation.root().resolve("protocol"));
        return example;
    }

    private static boolean succeeds(String... command) {
        return start(command).awaitExit().exitCode() == 0;
    }

    private static FlareProcess start(String... command) {
        return FlareProcess.start(List.of(command), Map.of());
    }

    private static String outputOf(FlareProcess process) {
        ProcessResult result = process.awaitExit();
        assertThat(result.exitCode()).as(result.stderr()).isZero();
        return result.stdout();
    }
}
