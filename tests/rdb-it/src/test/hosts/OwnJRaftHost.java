import com.alipay.sofa.jraft.JRaftUtils;
import com.alipay.sofa.jraft.util.Utils;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import java.nio.file.Path;

/** An application with its own copy of JRaft, which must keep its default services and settings. */
public class OwnJRaftHost {
    public static void main(String[] args) {
        try (FlareDb db = FlareDb.openEmbedded(Path.of(args[0]))) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("value"));
            System.out.println("read " + db.raw().get(Bytes.utf8("key")).orElseThrow().utf8());
            System.out.println("timers: " + JRaftUtils.raftTimerFactory().getClass().getName());
            System.out.println("cached buffers: " + Utils.MAX_COLLECTOR_SIZE_PER_THREAD);
        }
    }
}
