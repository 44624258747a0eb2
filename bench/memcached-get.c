/*
 * A minimal memcached client, the baseline of the shared-cache suite. Each line of each KEYS file is the
 * keys of one `get`. One thread and one connection per file; the values are received and dropped.
 *   memcached-get PORT KEYS [PORT KEYS...]      servers on 127.0.0.1; prints the bytes received
 */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BUFFER_BYTES = 8 << 20, CONNECTIONS_MAX = 64 };

struct connection {
  pthread_t thread;
  int port;
  const char *keys;
  long bytes;
};

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static void *get_all(void *argument) {
  struct connection *c = argument;
  struct sockaddr_in address = {AF_INET, htons(c->port), {htonl(INADDR_LOOPBACK)}, {0}};
  int server = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(server, (struct sockaddr *)&address, sizeof address)) fail("connect");
  FILE *keys = fopen(c->keys, "r");
  char *buffer = malloc(BUFFER_BYTES), line[4096];
  if (!keys || !buffer) fail(c->keys);
  while (fgets(line, sizeof line, keys)) {
    line[strcspn(line, "\n")] = 0;
    if (dprintf(server, "get %s\r\n", line) < 0) fail("send");
    long length = 0;
    while (length < 5 || memcmp(buffer + length - 5, "END\r\n", 5)) {
      long count = read(server, buffer + length, BUFFER_BYTES - length);
      if (count <= 0) fail("receive");
      length += count;
    }
    c->bytes += length;
  }
  return NULL;
}

int main(int argc, char **argv) {
  static struct connection all[CONNECTIONS_MAX];
  int count = (argc - 1) / 2;
  if (count < 1 || count > CONNECTIONS_MAX || argc % 2 == 0) {
    fputs("usage: memcached-get PORT KEYS [PORT KEYS...]\n", stderr);
    return 2;
  }
  for (int i = 0; i < count; i++) {
    all[i].port = atoi(argv[1 + 2 * i]);
    all[i].keys = argv[2 + 2 * i];
    if (pthread_create(&all[i].thread, NULL, get_all, &all[i])) fail("thread");
  }
  long bytes = 0;
  for (int i = 0; i < count; i++) {
    pthread_join(all[i].thread, NULL);
    bytes += all[i].bytes;
  }
  printf("%ld\n", bytes);
  return 0;
}
