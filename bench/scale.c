/*
 * The system calls of bench/scale. Each mode prints one JSON object.
 *
 *   open LIST THREADS SEED SECONDS   opens and closes each path of the file LIST once, in shuffled order
 *   create SECONDS DIRECTORY...      creates an empty file every few milliseconds, until standard input is closed
 *
 * Both stop after SECONDS at the latest.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { THREADS_MAX = 256, CREATES_MAX = 1 << 20, CREATE_PAUSE_MILLIS = 5 };

static char **paths;
static long path_count;
static atomic_long next_path, opened;
static double deadline;

static double now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return t.tv_sec + t.tv_nsec / 1e9;
}

static void require(int condition, const char *subject) {
  if (!condition) {
    fprintf(stderr, "%s: %s\n", subject, strerror(errno));
    exit(1);
  }
}

static void open_and_close(const char *path, int flags) {
  int fd = open(path, flags, 0644);
  require(fd >= 0 && !close(fd), path);
}

static void read_paths(const char *list) {
  FILE *in = fopen(list, "r");
  require(in != NULL, list);
  char line[4096];
  for (long capacity = 0; fgets(line, sizeof line, in);) {
    if (path_count == capacity) {
      capacity = 2 * capacity + 1024;
      require((paths = realloc(paths, capacity * sizeof *paths)) != NULL, list);
    }
    require((paths[path_count++] = strndup(line, strcspn(line, "\n"))) != NULL, list);
  }
  fclose(in);
}

static void *open_paths(void *unused) {
  for (long i; now() < deadline && (i = next_path++) < path_count; opened++) open_and_close(paths[i], O_RDONLY);
  return unused;
}

static void epoch(const char *list, int threads, int seed, double seconds) {
  read_paths(list);
  srandom(seed);
  for (long i = path_count - 1; i > 0; i--) {
    long other = random() % (i + 1);
    char *path = paths[i];
    paths[i] = paths[other];
    paths[other] = path;
  }
  pthread_t running[THREADS_MAX];
  double begun = now();
  deadline = begun + seconds;
  for (int t = 0; t < threads; t++) require(!(errno = pthread_create(&running[t], NULL, open_paths, NULL)), "thread");
  for (int t = 0; t < threads; t++) pthread_join(running[t], NULL);
  printf("{\"opens\": %ld, \"seconds\": %.3f}\n", (long)opened, now() - begun);
}

static int compare(const void *a, const void *b) {
  double x = *(const double *)a, y = *(const double *)b;
  return (x > y) - (x < y);
}

static void creates(double seconds, char **directories, int directory_count) {
  static double millis[CREATES_MAX];
  struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
  long count = 0;
  deadline = now() + seconds;
  do {
    char path[4096];
    snprintf(path, sizeof path, "%s/%d.%ld", directories[count % directory_count], getpid(), count);
    double begun = now();
    open_and_close(path, O_CREAT | O_EXCL | O_WRONLY);
    millis[count++] = 1e3 * (now() - begun);
  } while (count < CREATES_MAX && now() < deadline && !poll(&input, 1, CREATE_PAUSE_MILLIS));
  qsort(millis, count, sizeof *millis, compare);
  printf("{\"creates\": %ld, \"median_millis\": %.2f, \"p99_millis\": %.2f, \"max_millis\": %.2f}\n", count,
         millis[count / 2], millis[count * 99 / 100], millis[count - 1]);
}

int main(int count, char **words) {
  if (count == 6 && !strcmp(words[1], "open") && atoi(words[3]) > 0 && atoi(words[3]) <= THREADS_MAX) {
    epoch(words[2], atoi(words[3]), atoi(words[4]), atof(words[5]));
  } else if (count >= 4 && !strcmp(words[1], "create")) {
    creates(atof(words[2]), words + 3, count - 3);
  } else {
    fprintf(stderr, "usage: open LIST THREADS SEED SECONDS | create SECONDS DIRECTORY...\n");
    return 2;
  }
  return 0;
}
