// The least work that serves encrypted values from memcached through FUSE: an estimate of this machine's limit, for
// 'bench/run shared-cache --limit'. The thread of a read request fetches its parts, decrypts them with AES-256-GCM and
// replies from the receive buffer. There is no cache, read-ahead or metadata. The key is a dummy, so no tag is compared.
//
//   memcached-fuse DIRECTORY FILES encrypted|plain PORT KEYS [PORT KEYS...]
//
// The servers are on 127.0.0.1. The parts that the KEYS files name are divided among the files 0 to FILES - 1.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 31
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fuse3/fuse_lowlevel.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

// A request has up to 1 MiB, so it overlaps at most three parts.
enum { PART = 512 << 10, REQUEST_PARTS = 3, PARTS_MAX = 1 << 20, SERVERS_MAX = 64 };
enum { FIRST_FILE = FUSE_ROOT_ID + 1, TIMEOUT_SECONDS = 3600 };

static struct { char *key; int server; } parts[PARTS_MAX];
static int ports[SERVERS_MAX], files, is_encrypted;
static long file_parts;

static int connection(int server) {
  static __thread int sockets[SERVERS_MAX];
  if (!sockets[server]) {
    struct sockaddr_in address = {AF_INET, htons(ports[server]), {htonl(INADDR_LOOPBACK)}, {0}};
    sockets[server] = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(sockets[server], (struct sockaddr *)&address, sizeof address)) err(1, "connect");
  }
  return sockets[server];
}

// Receives the part, and the following ones up to 'last' that are on the same server. Returns the end of their values.
static char *fetch(long part, long last, char *buffer, const char *limit) {
  int server = parts[part].server, peer = connection(server);
  char *end = stpcpy(buffer, "get");
  for (; part <= last && parts[part].server == server; part++) end += sprintf(end, " %.250s", parts[part].key);
  if (dprintf(peer, "%s\r\n", buffer) < 0) err(1, "send");
  for (end = buffer; end - buffer < 5 || memcmp(end - 5, "END\r\n", 5);) {
    long count = read(peer, end, limit - end);
    if (count <= 0) errx(1, "incomplete response from port %d", ports[server]);
    end += count;
  }
  return end - 5;
}

// Returns the content of the value at *next, without its header, and advances to the following value.
static char *take_content(char **next) {
  char *line = strsep(next, "\n");
  int bytes;
  if (sscanf(line, "VALUE %*s %*d %d", &bytes) != 1 || bytes < PART) errx(1, "expected a full part, not: %s", line);
  *next += bytes + 2;
  return *next - 2 - PART;
}

static void decrypt(char *content) {
  unsigned char zeros[32] = {0}, *bytes = (unsigned char *)content;
  EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
  int count, ok = cipher && EVP_DecryptInit(cipher, EVP_aes_256_gcm(), zeros, zeros);
  if (!ok || !EVP_DecryptUpdate(cipher, bytes, &count, bytes, PART)) errx(1, "OpenSSL failed to decrypt");
  EVP_CIPHER_CTX_free(cipher);
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t at, struct fuse_file_info *info) {
  char buffer[REQUEST_PARTS * (PART + 1024)], *next = buffer, *received = buffer;
  long first = (ino - FIRST_FILE) * file_parts;
  struct iovec reply[REQUEST_PARTS];
  int n = 0;
  for (off_t end = MIN(at + (off_t)size, file_parts * PART); at < end; at += reply[n++].iov_len) {
    if (next == received) received = fetch(first + at / PART, first + (end - 1) / PART, next, buffer + sizeof buffer);
    char *content = take_content(&next);
    if (is_encrypted) decrypt(content);
    reply[n] = (struct iovec){content + at % PART, MIN(end - at, PART - at % PART)};
  }
  fuse_reply_iov(req, reply, n);
}

static struct stat attributes(fuse_ino_t ino) {
  mode_t mode = ino == FUSE_ROOT_ID ? S_IFDIR | 0555 : S_IFREG | 0444;
  return (struct stat){.st_ino = ino, .st_mode = mode, .st_size = file_parts * PART, .st_nlink = 1};
}

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info) {
  struct stat attr = attributes(ino);
  fuse_reply_attr(req, &attr, TIMEOUT_SECONDS);
}

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name) {
  char *end;
  long file = strtol(name, &end, 10);
  if (*end || file < 0 || file >= files) return (void)fuse_reply_err(req, ENOENT);
  fuse_ino_t ino = FIRST_FILE + file;
  fuse_reply_entry(req, &(struct fuse_entry_param){.ino = ino, .attr = attributes(ino), .attr_timeout = TIMEOUT_SECONDS});
}

static void on_init(void *unused, struct fuse_conn_info *kernel) {
  kernel->max_write = 1 << 20; // also limits reads
  kernel->max_background = kernel->congestion_threshold = 256;
  kernel->want &= ~FUSE_CAP_AUTO_INVAL_DATA;
}

int main(int argc, char **argv) {
  int servers = (argc - 4) / 2;
  if (servers < 1 || servers > SERVERS_MAX || argc % 2 || (files = atoi(argv[2])) < 1)
    errx(2, "usage: memcached-fuse DIRECTORY FILES encrypted|plain PORT KEYS [PORT KEYS...]");
  is_encrypted = !strcmp(argv[3], "encrypted");
  long count = 0;
  for (int server = 0; server < servers; server++) {
    ports[server] = atoi(argv[4 + 2 * server]);
    FILE *keys = fopen(argv[5 + 2 * server], "r");
    if (!keys) err(1, "%s", argv[5 + 2 * server]);
    while (count < PARTS_MAX && fscanf(keys, "%ms", &parts[count].key) == 1) parts[count++].server = server;
    fclose(keys);
  }
  file_parts = count / files;
  struct fuse_lowlevel_ops ops = {.init = on_init, .lookup = on_lookup, .getattr = on_getattr, .read = on_read};
  struct fuse_args args = FUSE_ARGS_INIT(1, argv);
  struct fuse_session *session = fuse_session_new(&args, &ops, sizeof ops, NULL);
  if (!session || fuse_set_signal_handlers(session) || fuse_session_mount(session, argv[1])) return 1;
  int failed = fuse_session_loop_mt(session, 0);
  fuse_session_unmount(session);
  return failed != 0;
}
