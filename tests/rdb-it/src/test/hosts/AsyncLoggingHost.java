import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import java.nio.file.Path;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.Logger;

/** An application that logs through Log4j 2 async loggers, which use the LMAX Disruptor. */
public class AsyncLoggingHost {
    public static void main(String[] args) {
        Logger log = LogManager.getLogger("host");
        try (FlareDb db = FlareDb.openEmbedded(Path.of(args[0]))) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("value"));
            String value = db.raw().get(Bytes.utf8("key")).orElseThrow().utf8();
            // Log4j's default configuration prints only errors.
            log.error("{} read {}", log.getClass().getSimpleName(), value);
        }
        LogManager.shutdown();
    }
}
