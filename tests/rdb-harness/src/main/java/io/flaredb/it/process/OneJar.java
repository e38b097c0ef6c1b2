package io.flaredb.it.process;

import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.zip.Deflater;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;

/** Packs jars into one without merging service files, as Maven's plugins do by default. */
public final class OneJar {
    private OneJar() {}

    /** Returns a new jar in the directory. Of several files with the same name, the first wins. */
    public static Path pack(List<Path> jars, Path directory) throws IOException {
        Path packed = Files.createTempFile(directory, "application", ".jar");
        Set<String> names = new HashSet<>();
        try (var out =
                new ZipOutputStream(new BufferedOutputStream(Files.newOutputStream(packed)))) {
            out.setLevel(Deflater.NO_COMPRESSION);
            for (Path jar : jars) {
                try (ZipFile in = new ZipFile(jar.toFile())) {
                    for (ZipEntry entry : Collections.list(in.entries())) {
                        if (names.add(entry.getName())) {
                            out.putNextEntry(new ZipEntry(entry.getName()));
                            try (var content = in.getInputStream(entry)) {
                                content.transferTo(out);
                            }
                        }
                    }
                }
            }
        }
        return packed;
    }
}
