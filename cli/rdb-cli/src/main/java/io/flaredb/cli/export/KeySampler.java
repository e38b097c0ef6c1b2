package io.flaredb.cli.export;

import io.flaredb.bytes.Bytes;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Reads the keys at equal distances in a file, so that regions can be split before its import. */
final class KeySampler {
    private static final int SAMPLES = 1_024;

    private KeySampler() {}

    /** Returns no keys if the file is unreadable or starts wrongly, which the import reports. */
    static List<Bytes> sample(Path path) {
        List<Bytes> keys = new ArrayList<>();
        try (FileChannel file = FileChannel.open(path)) {
            long start = 0;
            Bytes key = keyAt(file, start);
            for (int i = 0; i < SAMPLES && (key != null || i > 0); i++) {
                long position = file.size() / SAMPLES * i;
                if (position > start) { // otherwise the search would find the same entry
                    start = nextObject(file, position);
                    key = keyAt(file, start);
                }
                if (key != null) {
                    keys.add(key);
                }
            }
            return List.copyOf(keys);
        } catch (IOException _) {
            return List.of();
        }
    }

    /** Finds a brace that a quote follows. Inside a string, a quote has a backslash before it. */
    private static long nextObject(FileChannel file, long from) throws IOException {
        InputStream in = new BufferedInputStream(Channels.newInputStream(file.position(from)));
        long brace = -1;
        long position = from;
        for (int b = in.read(); b >= 0; b = in.read(), position++) {
            if (b == '"' && brace >= 0) {
                return brace;
            }
            if (!Character.isWhitespace(b)) {
                brace = b == '{' ? position : -1;
            }
        }
        return position;
    }

    private static @Nullable Bytes keyAt(FileChannel file, long position) throws IOException {
        try {
            ExportEntry entry =
                    new EntryReader(Channels.newInputStream(file.position(position))).next();
            return entry == null ? null : entry.key();
        } catch (IllegalArgumentException _) {
            return null;
        }
    }
}
