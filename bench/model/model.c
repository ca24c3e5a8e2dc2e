// A FUSE file that answers as slowly as a hard disk of 7,200 rpm. README.md describes the model.
// Usage: model BACKING_FILE MOUNT_POINT. The mount has two files: disk and stats.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 35
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MIB (1L << 20)
#define RATE 150e6   // bytes a second
#define TURN 0.0083  // seconds for one turn of the platter
#define SEEK 0.006   // a seek in a deep queue; one alone takes twice as long
#define SORTED 0.003 // a seek between two cached writes, which the disk sorts
#define CACHE (32 * MIB)
#define STREAMS 16
#define EXTENTS 1024

typedef struct {
    off_t from, to;
} extent;

static int backing;
static off_t capacity;
static double sleep_after, spin_up;

// The lock guards all variables below it.
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static off_t head, dirty_bytes;
static double busy_until, busy;
// ahead has what the disk has read for each stream, and dirty the writes in its cache.
static extent ahead[STREAMS], dirty[EXTENTS];
static int next_stream, dirty_count, waiting;
static long reads, writes, flushes, seeks, wakes, read_bytes, written_bytes;

static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec + t.tv_nsec / 1e9;
}

// occupy queues work behind all earlier work, and returns when it has ended. It releases the lock while it waits.
static void occupy(double seconds) {
    if (seconds == 0) return;
    double start = now();
    if (sleep_after > 0 && busy_until > 0 && start > busy_until + sleep_after) {
        wakes++;
        start += spin_up;
    }
    busy_until = (busy_until > start ? busy_until : start) + seconds;
    busy += seconds;
    struct timespec end = {(time_t)busy_until, (long)((busy_until - (time_t)busy_until) * 1e9)};
    waiting++;
    pthread_mutex_unlock(&lock);
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR) {
    }
    pthread_mutex_lock(&lock);
    waiting--;
}

// travel is the time to bring the head to an offset. It passes over a short gap without a seek.
static double travel(off_t to, double seek) {
    if (to >= head && (to - head) / RATE < seek) return (to - head) / RATE;
    seeks++;
    return seek;
}

static int by_offset(const void *a, const void *b) {
    off_t x = ((const extent *)a)->from;
    off_t y = ((const extent *)b)->from;
    return (x > y) - (x < y);
}

// empty_cache writes the cached writes in the order of their positions, and returns the time that this takes.
static double empty_cache(void) {
    double seconds = 0;
    qsort(dirty, dirty_count, sizeof *dirty, by_offset);
    for (int i = 0; i < dirty_count; i++) {
        seconds += travel(dirty[i].from, SORTED) + (dirty[i].to - dirty[i].from) / RATE;
        head = dirty[i].to;
    }
    dirty_count = 0;
    dirty_bytes = 0;
    return seconds;
}

static double read_time(off_t from, off_t to) {
    extent *stream = NULL;
    for (int i = 0; i < STREAMS; i++) {
        if (ahead[i].from <= from && from <= ahead[i].to && ahead[i].to > 0) stream = &ahead[i];
    }
    if (stream && to <= stream->to) return 0;
    off_t start = stream ? stream->to : from;
    off_t end = stream ? to + MIB : to; // The disk reads ahead once it sees a stream.
    if (!stream) stream = &ahead[next_stream++ % STREAMS];
    double seconds = travel(start, SEEK + SEEK / (1 + waiting)) + (end - start) / RATE;
    *stream = (extent){from, end};
    head = end;
    return seconds;
}

static int read_stats(char *buf, size_t n) {
    pthread_mutex_lock(&lock);
    int length = snprintf(buf, n,
        "{\"reads\":%ld,\"writes\":%ld,\"flushes\":%ld,\"seeks\":%ld,\"wakes\":%ld,\"read_bytes\":%ld,\"written_bytes\":%ld,\"busy_s\":%.3f}\n",
        reads, writes, flushes, seeks, wakes, read_bytes, written_bytes, busy);
    pthread_mutex_unlock(&lock);
    return length < (int)n ? length : -EINVAL;
}

static int do_read(const char *path, char *buf, size_t n, off_t at, struct fuse_file_info *fi) {
    if (!strcmp(path, "/stats")) return at > 0 ? 0 : read_stats(buf, n);
    pthread_mutex_lock(&lock);
    reads++;
    read_bytes += n;
    occupy(read_time(at, at + n));
    pthread_mutex_unlock(&lock);
    ssize_t got = pread(backing, buf, n, at);
    return got < 0 ? -errno : got;
}

static int do_write(const char *path, const char *buf, size_t n, off_t at, struct fuse_file_info *fi) {
    ssize_t put = pwrite(backing, buf, n, at);
    if (put < 0) return -errno;
    pthread_mutex_lock(&lock);
    writes++;
    written_bytes += n;
    dirty_bytes += n;
    dirty[dirty_count++] = (extent){at, at + n};
    if (dirty_bytes >= CACHE || dirty_count == EXTENTS) occupy(empty_cache());
    pthread_mutex_unlock(&lock);
    return put;
}

static int do_flush(const char *path, int only_data, struct fuse_file_info *fi) {
    pthread_mutex_lock(&lock);
    flushes++;
    if (dirty_count > 0) {
        double seconds = empty_cache() + TURN / 2;
        occupy(seconds < TURN ? TURN : seconds);
    }
    pthread_mutex_unlock(&lock);
    return 0;
}

static int do_stat(const char *path, struct stat *st, struct fuse_file_info *fi) {
    memset(st, 0, sizeof *st);
    st->st_nlink = 1;
    st->st_mode = S_IFREG | 0600;
    if (!strcmp(path, "/")) st->st_mode = S_IFDIR | 0700;
    else if (!strcmp(path, "/disk")) st->st_size = capacity;
    else if (strcmp(path, "/stats")) return -ENOENT;
    return 0;
}

static int do_open(const char *path, struct fuse_file_info *fi) {
    fi->direct_io = 1;
    return 0;
}

static void *do_init(struct fuse_conn_info *conn, struct fuse_config *config) {
    conn->max_write = MIB;
    conn->max_background = conn->congestion_threshold = 64;
    return NULL;
}

static double setting(const char *name, double otherwise) {
    const char *text = getenv(name);
    return text ? atof(text) : otherwise;
}

int main(int argc, char **argv) {
    static const struct fuse_operations operations = {
        .init = do_init, .getattr = do_stat, .open = do_open, .read = do_read, .write = do_write, .fsync = do_flush};
    if (argc != 3) {
        fputs("usage: model BACKING_FILE MOUNT_POINT\n", stderr);
        return 2;
    }
    backing = open(argv[1], O_RDWR);
    if (backing < 0) {
        perror(argv[1]);
        return 1;
    }
    sleep_after = setting("SLEEP_AFTER_S", 0);
    spin_up = setting("SPIN_UP_S", 20);
    capacity = lseek(backing, 0, SEEK_END);
    char *args[] = {argv[0], "-o", "max_threads=32", argv[2]};
    return fuse_main(4, args, &operations, NULL);
}
