package io.flaredb.storage.datadir;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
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
     * Closes an existing directory to other accounts, if this process may change its mode.
     *
     * <p>The group keeps an access that an operator has chosen. That is so with the setgid bit, as
     * in a volume of Kubernetes' {@code fsGroup}, and in a used directory that is closed to others.
     */
    static void restrict(Path directory, boolean isUsed) {
        if (!supports(directory, "unix")) {
            return;
        }
        try {
            int mode = (int) Files.getAttribute(directory, MODE) & ALL_BITS;
            boolean keepsGroup = (mode & SETGID) != 0 || (isUsed && (mode & OTHERS) == 0);
            int restricted = mode & ~(keepsGroup ? OTHERS : GROUP | OTHERS);
            if (restricted != mode) {
                Files.setAttribute(directory, MODE, restricted);
            }
        } catch (IOException e) { // another account owns it, or its file system has fixed modes
            LOG.warn(
                    "cannot close the directory {} to other accounts: {}", directory, e.toString());
        }
    }

    private static boolean supports(Path path, String view) {
        return path.getFileSystem().supportedFileAttributeViews().contains(view);
    }
}
