import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import jdk.jfr.consumer.RecordingStream;

/** An application that profiles itself with Flight Recorder while its store is open. */
public class FlightRecorderHost {
    private static final int SAMPLES = 20;
    private static final Duration DEADLINE = Duration.ofSeconds(60);

    public static void main(String[] args) {
        CountDownLatch missingSamples = new CountDownLatch(SAMPLES);
        try (FlareDb db = FlareDb.openEmbedded(Path.of(args[0]))) {
            db.raw().put(Bytes.utf8("key"), Bytes.utf8("value"));
            try (RecordingStream recording = new RecordingStream()) {
                recording.enable("jdk.ExecutionSample").withPeriod(Duration.ofMillis(10));
                recording.onEvent("jdk.ExecutionSample", sample -> missingSamples.countDown());
                recording.startAsync();
                long startNanos = System.nanoTime();
                while (missingSamples.getCount() > 0
                        && System.nanoTime() - startNanos < DEADLINE.toNanos()) {
                    db.raw().get(Bytes.utf8("key"));
                }
            }
        }
        System.out.println("sampled: " + (missingSamples.getCount() == 0));
    }
}
