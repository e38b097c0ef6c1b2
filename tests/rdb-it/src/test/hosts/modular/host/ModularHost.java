package host;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import java.nio.file.Path;

/** Writes and reads one key on the module path, then lists the resolved modules. */
public class ModularHost {
    public static void main(String[] args) {
        try (FlareDb db = FlareDb.openEmbedded(Path.of(args[0]))) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("value"));
            String value = db.raw().get(Bytes.utf8("key")).orElseThrow().utf8();
            System.out.println(FlareDb.class.getModule() + " read " + value);
        }
        ModuleLayer.boot().modules().forEach(module -> System.out.println(module.getName()));
    }
}
