import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TimeZone;
import java.util.TreeSet;

/** An application that reports which system properties change while it uses a store. */
public class SystemPropertiesHost {
    public static void main(String[] args) {
        TimeZone.getDefault(); // the JDK sets user.timezone on first use
        Map<Object, Object> before = new HashMap<>(System.getProperties());
        Set<Object> changed = new TreeSet<>();
        try (FlareDb db = FlareDb.openEmbedded(Path.of(args[0]))) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("value"));
            db.raw().get(Bytes.utf8("key")).orElseThrow();
            changed.addAll(changedSince(before));
        }
        changed.addAll(changedSince(before));
        System.out.println("changed properties: " + changed);
    }

    private static Set<Object> changedSince(Map<Object, Object> before) {
        Set<Object> keys = new TreeSet<>(before.keySet());
        keys.addAll(System.getProperties().keySet());
        keys.removeIf(key -> Objects.equals(before.get(key), System.getProperties().get(key)));
        return keys;
    }
}
