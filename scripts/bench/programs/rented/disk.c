// A library that is loaded into a broker, and gives a file system in memory the times of a network disk. It shares its
// settings and counts with ../../rented/disks.ts through the file BENCH_DISK, which lies in that file system.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, OPERATION_BYTES = 256 * 1024, INODES = 1 << 22 };
// An idle disk saves up its limits for this long.
static const double BURST_MS = 200;
// A write waits only if the disk is further behind than this.
static const double CACHED_MS = 200;

static volatile struct {
  double sync_ms, ms_per_operation, ms_per_byte, syncs, bytes;
} *shared;
static dev_t file_system;
static volatile char was_written[INODES];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
// When each limit has allowed all that was asked of it.
static double operations_end_ms, bytes_end_ms;

__attribute__((constructor)) static void attach(void) {
  struct stat status;
  int fd = open(getenv("BENCH_DISK"), O_RDWR);
  if (fd < 0 || fstat(fd, &status) < 0) err(1, "BENCH_DISK");
  file_system = status.st_dev;
  shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (shared == MAP_FAILED) err(1, "BENCH_DISK");
  close(fd);
}

static void wait_for(double ms) {
  if (ms <= 0) return;
  struct timespec left = {ms / 1000, fmod(ms, 1000) * 1e6};
  while (nanosleep(&left, &left) < 0 && errno == EINTR) continue;
}

// Returns how far the disk is behind. A sync costs a page, because the last page of a file is written again.
static double charge(double syncs, double bytes) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  double now_ms = time.tv_sec * 1e3 + time.tv_nsec / 1e6;
  pthread_mutex_lock(&lock);
  shared->syncs += syncs;
  shared->bytes += bytes;
  double operations = syncs + bytes / OPERATION_BYTES;
  operations_end_ms = fmax(operations_end_ms, now_ms - BURST_MS) + operations * shared->ms_per_operation;
  bytes_end_ms = fmax(bytes_end_ms, now_ms - BURST_MS) + (bytes + syncs * PAGE_BYTES) * shared->ms_per_byte;
  double behind_ms = fmax(operations_end_ms, bytes_end_ms) - now_ms;
  pthread_mutex_unlock(&lock);
  return fmax(0, behind_ms);
}

// Apache Kafka syncs its mapped indexes with each flush. They are mostly unchanged, and then a real disk has no work.
static int synced(int fd, int result) {
  struct stat status;
  if (result < 0 || fstat(fd, &status) < 0) return result;
  if (S_ISDIR(status.st_mode) || was_written[status.st_ino % INODES]) wait_for(charge(1, 0) + shared->sync_ms);
  return result;
}

static ssize_t written(int fd, ssize_t bytes) {
  struct stat status;
  if (bytes <= 0 || fd <= STDERR_FILENO || fstat(fd, &status) < 0 || status.st_dev != file_system) return bytes;
  was_written[status.st_ino % INODES] = 1;
  wait_for(charge(0, bytes) - CACHED_MS);
  if (fcntl(fd, F_GETFL) & O_DSYNC) synced(fd, 0);
  return bytes;
}

int fsync(int fd) { return synced(fd, syscall(SYS_fsync, fd)); }
int fdatasync(int fd) { return synced(fd, syscall(SYS_fdatasync, fd)); }
ssize_t write(int fd, const void *from, size_t size) { return written(fd, syscall(SYS_write, fd, from, size)); }
ssize_t writev(int fd, const struct iovec *list, int size) { return written(fd, syscall(SYS_writev, fd, list, size)); }

ssize_t pwrite(int fd, const void *from, size_t size, off_t position) {
  return written(fd, syscall(SYS_pwrite64, fd, from, size, position));
}

ssize_t pwritev(int fd, const struct iovec *list, int size, off_t position) {
  return written(fd, syscall(SYS_pwritev, fd, list, size, position, 0L));
}

extern __typeof(pwrite) pwrite64 __attribute__((alias("pwrite")));
extern __typeof(pwritev) pwritev64 __attribute__((alias("pwritev")));
