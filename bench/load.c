/*
 * Issues the system calls of the suites for which Python is too slow, and prints their timing as JSON.
 *
 *   load OPERATION DIRECTORY THREADS LIST
 *
 * Each line of LIST is "SEED OFFSET LENGTH PATH" and goes to the next free thread. The seed determines a file's content.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

// The period of the content is prime, so that a block at a wrong offset differs.
enum { THREADS_MAX = 256, PIECE = 1 << 20, PERIOD = 1048573, OPEN_FILES = 8 };

struct item { long seed, offset, length; char *path; double seconds; };

static struct item *items;
static long count;
static atomic_long next, wrong_bytes;
static char pattern[PERIOD + PIECE];
static _Thread_local char *buffer; // of PIECE bytes

static double now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return t.tv_sec + t.tv_nsec / 1e9;
}

static long checked(long result, struct item *i) {
  if (result < 0) err(1, "%s", i->path);
  return result;
}

static const char *content(struct item *i, long at) { return pattern + (i->seed * 4099UL + at) % PERIOD; }

static int matches(int fd, struct item *i) {
  for (long at = i->offset, end = at + i->length, n; at < end; at += n) {
    n = checked(pread(fd, buffer, MIN(PIECE, end - at), at), i);
    if (!n || memcmp(buffer, content(i, at), n)) return 0;
  }
  return 1;
}

static void do_create(struct item *i) {
  int fd = checked(open(i->path, O_CREAT | O_EXCL | O_WRONLY, 0644), i);
  for (long at = 0; at < i->length;) at += checked(write(fd, content(i, at), MIN(PIECE, i->length - at)), i);
  checked(close(fd), i);
}

static void do_read(struct item *i) {
  int fd = checked(open(i->path, O_RDONLY), i);
  if (!matches(fd, i) || checked(pread(fd, buffer, 1, i->length), i)) wrong_bytes += MAX(1, i->length);
  close(fd);
}

// Reads a file from the file system, even if it is in the page cache.
static void do_reread(struct item *i) {
  int fd = checked(open(i->path, O_RDONLY), i);
  if ((errno = posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED))) err(1, "%s", i->path);
  if (!matches(fd, i)) wrong_bytes += i->length;
  close(fd);
}

// Reads a range. Each thread keeps a few files open, as a data loader does.
static void do_record(struct item *i) {
  static _Thread_local struct slot { const char *path; int fd; } slots[OPEN_FILES];
  struct slot *slot = &slots[labs(i->seed) % OPEN_FILES];
  if (!slot->path || strcmp(slot->path, i->path)) {
    if (slot->path) close(slot->fd);
    *slot = (struct slot){i->path, checked(open(i->path, O_RDONLY), i)};
  }
  if (!matches(slot->fd, i)) wrong_bytes += i->length;
}

static void do_stat(struct item *i) {
  struct stat found;
  checked(stat(i->path, &found), i);
  if (found.st_size != i->length) errx(1, "%s has %ld bytes instead of %ld", i->path, found.st_size, i->length);
}

// Lists a directory of LENGTH entries, and stats each of them.
static void do_list(struct item *i) {
  DIR *directory = fdopendir(checked(open(i->path, O_DIRECTORY), i));
  long listed = 0;
  for (struct dirent *entry; (entry = readdir(directory));) {
    if (entry->d_name[0] == '.') continue;
    struct stat found;
    checked(fstatat(dirfd(directory), entry->d_name, &found, 0), i);
    listed++;
  }
  if (listed != i->length) errx(1, "%s has %ld entries instead of %ld", i->path, listed, i->length);
  closedir(directory);
}

static void do_rename(struct item *i) {
  snprintf(buffer, PIECE, "%s.tmp", i->path);
  checked(rename(i->path, buffer), i);
  checked(rename(buffer, i->path), i);
}

static void do_open(struct item *i) { close(checked(open(i->path, O_RDONLY), i)); }

static void do_unlink(struct item *i) { checked(unlink(i->path), i); }

static struct operation { const char *name; void (*run)(struct item *); } operations[] = {
    {"create", do_create}, {"read", do_read},     {"record", do_record}, {"stat", do_stat}, {"list", do_list},
    {"rename", do_rename}, {"unlink", do_unlink}, {"open", do_open},     {"reread", do_reread}, {NULL, NULL}};

static void *work(void *operation) {
  if (!(buffer = malloc(PIECE))) err(1, "buffer");
  for (long i; (i = next++) < count;) {
    double begun = now();
    ((struct operation *)operation)->run(&items[i]);
    items[i].seconds = now() - begun;
  }
  return NULL;
}

static void read_list(const char *list, const char *directory) {
  FILE *in = fopen(list, "r");
  if (!in) err(1, "%s", list);
  struct item i = {0};
  char name[4096];
  for (long capacity = 0; fscanf(in, "%ld %ld %ld %4095[^\n]", &i.seed, &i.offset, &i.length, name) == 4;) {
    if (count == capacity) items = realloc(items, (capacity = 2 * capacity + 1024) * sizeof i);
    if (!items || asprintf(&i.path, "%s/%s", directory, name) < 0) err(1, "%s", list);
    items[count++] = i;
  }
  if (!count || !feof(in)) errx(1, "%s: line %ld is missing or malformed", list, count + 1);
}

static int by_seconds(const void *a, const void *b) {
  double x = ((const struct item *)a)->seconds, y = ((const struct item *)b)->seconds;
  return (x > y) - (x < y);
}

// Not from getrusage, which includes the memory of the parent before exec.
static long peak_kib(void) {
  long kib = 0;
  FILE *status = fopen("/proc/self/status", "r");
  for (char line[256]; status && fgets(line, sizeof line, status);) sscanf(line, "VmHWM: %ld", &kib);
  return kib;
}

int main(int argc, char **argv) {
  if (argc != 5) errx(2, "usage: load OPERATION DIRECTORY THREADS LIST");
  struct operation *operation = operations;
  while (operation->name && strcmp(operation->name, argv[1])) operation++;
  if (!operation->name) errx(2, "unknown operation: %s", argv[1]);
  int threads = atoi(argv[3]);
  if (threads < 1 || threads > THREADS_MAX) errx(2, "use 1 to %d threads", THREADS_MAX);
  read_list(argv[4], argv[2]);
  for (long i = 0; i < PERIOD + PIECE; i++) pattern[i] = i < PERIOD ? random() : pattern[i - PERIOD];

  pthread_t running[THREADS_MAX];
  double begun = now();
  for (int t = 0; t < threads; t++) {
    if ((errno = pthread_create(&running[t], NULL, work, operation))) err(1, "thread");
  }
  for (int t = 0; t < threads; t++) pthread_join(running[t], NULL);
  double seconds = now() - begun;
  qsort(items, count, sizeof *items, by_seconds);
  printf("{\"seconds\": %.9f, \"p99_millis\": %.3f, \"wrong_bytes\": %ld, \"peak_mib\": {\"command\": %ld}}\n", seconds,
         1e3 * items[count * 99 / 100].seconds, (long)wrong_bytes, peak_kib() / 1024);
  return 0;
}
