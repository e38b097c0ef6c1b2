package io.flaredb.storage.datadir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the machine's other accounts out of directories and files. On a file system without POSIX
 * permissions, they get that file system's defaults.
 */
public final class PrivateFiles {
    private static final Logger LOG = LoggerFactory.getLogger(PrivateFiles.class);

    /** Unlike the POSIX view, this attribute preserves the setgid bit. */
    private static final String MODE = "unix:mode";

    private static final int ALL_BITS = 07777;
    private static final int SETGID = 02000;
    private static final int GROUP = 0070;
    private static final int OTHERS = 0007;

    private PrivateFiles() {}

    /** Creates a directory and its missing parents for their owner only. */
    public static void createDirectories(Path directory) throws IOException {
        Files.createDirectories(directory, permissions(directory, "rwx------"));
    }

    /** Returns the attributes that create a file for its owner only. */
    public static FileAttribute<?>[] attributesOf(Path file) {
        return permissions(file, "rw-------");
    }

    private static FileAttribute<?>[] permissions(Path path, String mode) {
        return supports(path, "posix")
                ? new FileAttribute<?>[] {
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(mode))
                }
                : new FileAttribute<?>[0];
    }

    /**
     * Closes an existing directory to other accounts. If another account owns it, closes its
     * entries instead.
     *
     * <p>The group keeps an access that an operator has chosen. That is so with the setgid bit, as
     * in a volume of Kubernetes' {@code fsGroup}, and in a used directory that is closed to others.
     */
    static void restrict(Path directory, boolean isUsed) throws IOException {
        if (!supports(directory, "unix")) {
            return;
        }
        int mode = modeOf(directory);
        boolean keepsGroup = (mode & SETGID) != 0 || (isUsed && (mode & OTHERS) == 0);
        int denied = keepsGroup ? OTHERS : GROUP | OTHERS;
        if (tryDeny(directory, denied)) {
            return;
        }
        List<Path> open = new ArrayList<>();
        for (Path entry : DataDirectory.list(directory, "*")) {
            // The directory's owner could link to any file of this account.
            if (Files.isSymbolicLink(entry) || !tryDeny(entry, denied)) {
                open.add(entry);
            }
        }
        if (!open.isEmpty()) {
            LOG.warn(
                    "cannot close {} entries of {} to other accounts, such as {}; change the directory's mode",
                    open.size(),
                    directory,
                    open.getFirst().getFileName());
        }
    }

    private static boolean tryDeny(Path path, int denied) {
        try {
            int mode = modeOf(path);
            if ((mode & denied) != 0) {
                Files.setAttribute(path, MODE, mode & ~denied);
            }
            return true;
        } catch (IOException e) { // another account owns it, or its file system has fixed modes
            return false;
        }
    }

    private static int modeOf(Path path) throws IOException {
        return (int) Files.getAttribute(path, MODE) & ALL_BITS;
    }

    private static boolean supports(Path path, String view) {
        return path.getFileSystem().supportedFileAttributeViews().contains(view);
    }
}
