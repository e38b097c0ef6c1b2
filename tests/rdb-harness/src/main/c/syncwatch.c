/*
 * Records which parts of each file a process has made durable, so that a test can simulate a power
 * loss.
 *
 * Load this library with LD_PRELOAD. Each successful fsync or fdatasync appends one line to the file
 * named by FLAREDB_SYNCWATCH_LOG:
 *
 *     <inode> <birth time seconds> <birth time nanoseconds> <size in bytes> <start time>
 *
 * The size is read before the sync, because the sync may not cover bytes that another thread appends
 * concurrently. The line is written before the call returns, so the log covers everything that the
 * process acknowledges after a sync. The birth time distinguishes a file from a later file that
 * reuses its inode. Only fsync and fdatasync count as durable. sync_file_range, close and kernel
 * writeback do not, because they guarantee nothing.
 *
 * The size does not describe overwritten bytes. Before a pwrite overwrites existing bytes, this
 * library saves them to a file in the directory "<log>.overwritten". The file name is:
 *
 *     <inode> <birth time seconds> <birth time nanoseconds> <offset> <start time>
 *
 * Start times are CLOCK_MONOTONIC nanoseconds, so they are comparable across processes. They are
 * read under one lock, which a pwrite holds until it completes. A sync therefore covers exactly the
 * overwrites that started before it, and it deletes their saved bytes. Of repeated overwrites of
 * one range between two syncs only the first is saved, or a file that is rarely synced would
 * accumulate them.
 *
 * Limitations: only pwrite is intercepted (in Java, FileChannel.write with a position); write,
 * vectored writes and memory-mapped writes are not. A file that is truncated and then extended
 * counts as durable up to its largest synced size.
 *
 * Two environment variables inject additional faults:
 *
 *     FLAREDB_SYNCWATCH_KILL_AT=n    kills the process with SIGKILL just before its n-th sync
 *     FLAREDB_SYNCWATCH_STALL=path   blocks every sync while this file exists (a stalled disk)
 *
 * If a record cannot be written, the process aborts. An incomplete log would make the test report
 * data loss that the database did not cause.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int (*real_fsync)(int);
static int (*real_fdatasync)(int);
static ssize_t (*real_pwrite)(int, const void *, size_t, off_t);
static int log_fd = -1;
static int overwritten_fd = -1;
static pthread_mutex_t order_lock = PTHREAD_MUTEX_INITIALIZER;
static long kill_at;
static const char *stall_path;
static atomic_long syncs;

static void die(const char *problem) {
    perror(problem);
    abort();
}

__attribute__((constructor)) static void start(void) {
    real_fsync = (int (*)(int)) dlsym(RTLD_NEXT, "fsync");
    real_fdatasync = (int (*)(int)) dlsym(RTLD_NEXT, "fdatasync");
    real_pwrite = (ssize_t (*)(int, const void *, size_t, off_t)) dlsym(RTLD_NEXT, "pwrite");
    const char *kill_at_text = getenv("FLAREDB_SYNCWATCH_KILL_AT");
    kill_at = kill_at_text == NULL ? 0 : atol(kill_at_text);
    stall_path = getenv("FLAREDB_SYNCWATCH_STALL");
    const char *path = getenv("FLAREDB_SYNCWATCH_LOG");
    if (path != NULL) {
        log_fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
        char directory[4096];
        snprintf(directory, sizeof directory, "%s.overwritten", path);
        mkdir(directory, 0755); /* may already exist; the open below detects real errors */
        overwritten_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (log_fd < 0 || overwritten_fd < 0) {
            die("syncwatch: cannot open the log");
        }
    }
}

static void inject_faults(void) {
    if (atomic_fetch_add(&syncs, 1) + 1 == kill_at) {
        kill(getpid(), SIGKILL);
    }
    while (stall_path != NULL && access(stall_path, F_OK) == 0) {
        usleep(1000);
    }
}

/* The state of a file at the start of a write or sync. */
struct file_state {
    char identity[64]; /* the first three fields, each followed by a space */
    unsigned long long size;
    unsigned long long start_nanos;
};

/* Returns 0 if statx fails. The caller must hold the lock. */
static int read_file_state(int fd, struct file_state *state) {
    struct statx file;
    struct timespec now;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_SIZE | STATX_BTIME, &file) != 0) {
        return 0;
    }
    clock_gettime(CLOCK_MONOTONIC, &now);
    snprintf(state->identity, sizeof state->identity, "%llu %lld %u ",
            (unsigned long long) file.stx_ino, (long long) file.stx_btime.tv_sec,
            file.stx_btime.tv_nsec);
    state->size = file.stx_size;
    state->start_nanos = now.tv_sec * 1000000000ULL + now.tv_nsec;
    return 1;
}

static void save_old_bytes(int fd, const struct file_state *before, off_t offset, size_t count) {
    char name[128];
    snprintf(name, sizeof name, "%s%lld %llu", before->identity, (long long) offset, before->start_nanos);
    int copy = openat(overwritten_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    /* Reopen the file, because the process may have opened it write-only. */
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    int original = open(name, O_RDONLY | O_CLOEXEC);
    ssize_t copied = 1;
    while (count > 0 && copied > 0) {
        copied = sendfile(copy, original, &offset, count);
        count -= copied > 0 ? (size_t) copied : 0;
    }
    if (copied <= 0) {
        die("syncwatch: cannot save the overwritten bytes");
    }
    close(original);
    close(copy);
}

/* The last saved overwrite of recently written files. Guarded by the lock. */
#define RECENT_FILES 8
static struct {
    char identity[64]; /* empty once a sync of the file has started */
    off_t offset;
    size_t count;
} recent[RECENT_FILES];
static unsigned next_recent;

static int find_recent(const struct file_state *file) {
    for (int i = 0; i < RECENT_FILES; i++) {
        if (strcmp(recent[i].identity, file->identity) == 0) {
            return i;
        }
    }
    return -1;
}

static void save_unless_repeated(int fd, const struct file_state *before, off_t offset, size_t count) {
    int i = find_recent(before);
    if (i >= 0 && recent[i].offset == offset && recent[i].count == count) {
        return;
    }
    save_old_bytes(fd, before, offset, count);
    i = i >= 0 ? i : (int) (next_recent++ % RECENT_FILES);
    strcpy(recent[i].identity, before->identity);
    recent[i].offset = offset;
    recent[i].count = count;
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    if (log_fd < 0) {
        return real_pwrite(fd, bytes, count, offset);
    }
    pthread_mutex_lock(&order_lock);
    struct file_state before;
    if (count > 0 && read_file_state(fd, &before) && offset >= 0 && (unsigned long long) offset < before.size) {
        unsigned long long old = before.size - (unsigned long long) offset;
        save_unless_repeated(fd, &before, offset, old < count ? (size_t) old : count);
    }
    ssize_t result = real_pwrite(fd, bytes, count, offset);
    pthread_mutex_unlock(&order_lock);
    return result;
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t offset) {
    return pwrite(fd, bytes, count, offset);
}

/* Deletes saved bytes that a sync made obsolete. This only frees space; the log is authoritative. */
static void delete_old_bytes(const struct file_state *before_sync) {
    int fd = openat(overwritten_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fdopendir(fd);
    if (directory == NULL) {
        die("syncwatch: cannot list the saved overwrites");
    }
    size_t length = strlen(before_sync->identity);
    struct dirent *entry;
    while ((entry = readdir(directory)) != NULL) {
        if (strncmp(entry->d_name, before_sync->identity, length) == 0
                && strtoull(strrchr(entry->d_name, ' '), NULL, 10) < before_sync->start_nanos) {
            unlinkat(overwritten_fd, entry->d_name, 0);
        }
    }
    closedir(directory);
}

static int sync_and_record(int fd, int (*sync_call)(int)) {
    struct file_state before;
    pthread_mutex_lock(&order_lock);
    int known = log_fd >= 0 && read_file_state(fd, &before);
    int saved = known ? find_recent(&before) : -1;
    if (saved >= 0) {
        recent[saved].identity[0] = '\0';
    }
    pthread_mutex_unlock(&order_lock);
    inject_faults();
    int result = sync_call(fd);
    int sync_errno = errno;
    if (known && result == 0) {
        char line[128];
        int length = snprintf(line, sizeof line, "%s%llu %llu\n",
                before.identity, before.size, before.start_nanos);
        /*
         * A single O_APPEND write keeps lines from different threads and processes from
         * interleaving.
         */
        if (write(log_fd, line, (size_t) length) != length) {
            die("syncwatch: cannot write the log");
        }
        delete_old_bytes(&before);
    }
    errno = sync_errno;
    return result;
}

int fsync(int fd) {
    return sync_and_record(fd, real_fsync);
}

int fdatasync(int fd) {
    return sync_and_record(fd, real_fdatasync);
}
