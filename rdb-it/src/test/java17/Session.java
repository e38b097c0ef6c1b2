import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.KeyValue;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.VersionedValue;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * A sample application that runs in source-file mode on an older JDK, with only the client library
 * and its dependencies on the class path.
 */
public class Session {
    /** The timeout is long because startup can be slow on a loaded machine. */
    private static final FlareDbOptions OPTIONS = FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(60));

    public static void main(String[] args) throws Exception {
        Bytes key = Bytes.utf8("greeting");
        try (FlareDb db = FlareDb.connect(args[0], OPTIONS)) {
            db.raw().put(key, Bytes.utf8("hello"));
            expect("hello", db.raw().get(key).map(Bytes::utf8).orElseThrow());
            db.raw().batchPut(Map.of(Bytes.utf8("a"), Bytes.utf8("1"), Bytes.utf8("b"), Bytes.utf8("2")));
            expect(2, db.raw().batchGet(List.of(Bytes.utf8("a"), Bytes.utf8("b"), Bytes.utf8("c"))).size());
            expect(3, db.raw().scan(KeyRange.ALL, 10).size());
            List<String> pairs = new ArrayList<>();
            for (KeyValue pair : db.raw().scan(KeyRange.ALL)) {
                pairs.add(pair.key().utf8() + "=" + pair.value().utf8());
            }
            expect(List.of("a=1", "b=2", "greeting=hello"), pairs);
            db.raw().async().delete(key).get();
            expect(true, db.raw().get(key).isEmpty());

            expect(new CasResult.Swapped(1), db.cas().put(key, 0, Bytes.utf8("one")));
            if (!(db.cas().put(key, 7, Bytes.utf8("two")) instanceof CasResult.Conflict conflict)) {
                throw new AssertionError("expected a CAS conflict");
            }
            expect(1L, conflict.currentVersion());
            VersionedValue updated = db.cas().update(key, current -> Bytes.utf8(current.orElseThrow().utf8() + "!"));
            expect("one!", updated.value().utf8());
            expect(3L, db.cas().async().update(key, current -> Bytes.utf8("two")).join().version());
            expect(
                    new CasBatchResult.Swapped(Map.of(key, 4L)),
                    db.cas().batch(List.of(CasOperation.swap(key, 3, Bytes.utf8("three")))));
            expect(true, db.tso().next() < db.tso().next());
        }
        try {
            FlareDb.openEmbedded(Path.of("never-made"));
            throw new AssertionError("opened an embedded store without its module");
        } catch (RequestRejectedException e) {
            int java = Runtime.version().feature();
            expect(
                    java < 25
                            ? "an embedded FlareDB requires Java 25 or newer; this is Java " + java
                            : "an embedded FlareDB requires io.flaredb:rdb-embedded; add it to the class path",
                    e.getMessage());
        }
        System.out.println("done");
    }

    private static void expect(Object expected, Object actual) {
        if (!expected.equals(actual)) {
            throw new AssertionError("expected " + expected + ", got " + actual);
        }
    }
}
