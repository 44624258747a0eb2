// The least work that moves large files between FUSE and far-s3 in 4 MiB objects: an estimate of this machine's limit,
// for --limit of 'bench/run checkpoints' and 'bench/run saves'. Given a directory in place of the port, it writes the objects
// there with O_DIRECT, and cannot read them.
// It has no cache, checksums, signatures or metadata service. Files are written once and in
// order, names live in memory, objects are never deleted, and an error of the store ends the process.
//
//   cc -O2 -o /tmp/far-fuse bench/far-fuse.c $(pkg-config --cflags --libs fuse3 openssl)   # libfuse3-dev, libssl-dev
//   /tmp/far-fuse 9100 /mnt/limit target/bench/tools/ca.pem   # the store's port on 127.0.0.1; without the certificate, HTTP
#define _GNU_SOURCE
#define FUSE_USE_VERSION 312
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fuse_lowlevel.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysmacros.h>
#include <unistd.h>

// WINDOW is the number of connections, of uploads in flight, and of blocks read ahead for all open files together.
enum { BLOCK = 4 << 20, PAGE = 4096, WINDOW = 128, DISK_WINDOW = 8, NODES = 1 << 16, TIMEOUT_SECONDS = 3600 };

struct node { fuse_ino_t parent; char *name; mode_t mode; off_t size; };
struct block { struct block *next; struct file *file; long index, length, served; int upload, ready, readers; char *data; };
struct file { fuse_ino_t ino; long count; struct block **blocks, *dirty; char *requested; int in_flight; pthread_cond_t done; };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // guards the queue, the pool, the counters and open files
static pthread_cond_t queued = PTHREAD_COND_INITIALIZER, uploaded = PTHREAD_COND_INITIALIZER;
static struct block *head, *tail, *pool;
static struct node nodes[NODES] = {[FUSE_ROOT_ID] = {.mode = S_IFDIR | 0755}};
static _Atomic fuse_ino_t node_count = FUSE_ROOT_ID + 1;
static int port, disk, open_files, uploads; // disk is the directory that replaces the store, if port is 0
static SSL_CTX *tls_context; // NULL for HTTP

// The caller of the next four functions holds the lock.
static struct block *allocate(struct file *f, long index, long length, int upload) {
  struct block *b = pool;
  if (b) pool = b->next;
  else if (!(b = malloc(sizeof *b)) || !(b->data = aligned_alloc(PAGE, BLOCK))) err(1, "malloc");
  b->file = f, b->index = index, b->length = length, b->upload = upload, b->served = b->ready = b->readers = 0;
  return b;
}

static void recycle(struct block *b) { b->next = pool, pool = b; }

static void submit(struct block *b) {
  while (b->upload && uploads >= (port ? WINDOW : DISK_WINDOW)) pthread_cond_wait(&uploaded, &lock);
  uploads += b->upload, b->file->in_flight++, b->next = NULL;
  *(head ? &tail->next : &head) = b, tail = b;
  pthread_cond_signal(&queued);
}

static void fetch(struct file *f, long index) {
  f->requested[index] = 1;
  submit(f->blocks[index] = allocate(f, index, MIN(BLOCK, nodes[f->ino].size - index * BLOCK), 0));
}

// Both directions are buffered, so that a system call carries many records.
static SSL *start_tls(int s) {
  enum { BUFFER = 128 << 10 };
  SSL *tls = SSL_new(tls_context);
  BIO *out = BIO_new(BIO_f_buffer());
  BIO_set_write_buffer_size(out, BUFFER);
  SSL_set_bio(tls, BIO_new_socket(s, BIO_NOCLOSE), BIO_push(out, BIO_new_socket(s, BIO_NOCLOSE)));
  SSL_set_read_ahead(tls, 1);
  SSL_set_default_read_buffer_len(tls, BUFFER);
  SSL_set_verify(tls, SSL_VERIFY_PEER, NULL);
  SSL_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256");
  if (SSL_connect(tls) != 1) errx(1, "the TLS handshake failed: check the store and its certificate");
  return tls;
}

static void send_all(int s, SSL *tls, const char *data, long n) {
  if (tls ? SSL_write(tls, data, n) != n || BIO_flush(SSL_get_wbio(tls)) != 1 : send(s, data, n, 0) != n) err(1, "send");
}

static long receive(int s, SSL *tls, char *into, long n, int flags) {
  long received = tls ? SSL_read(tls, into, n) : recv(s, into, n, flags);
  if (received <= 0) errx(1, "the store closed the connection");
  return received;
}

static void transfer(int s, SSL *tls, struct block *b) {
  char header[4096], *body = NULL;
  long n = sprintf(header, "%s /limit/%d-%lu-%ld HTTP/1.1\r\nHost: store\r\nContent-Length: %ld\r\n\r\n",
                   b->upload ? "PUT" : "GET", getpid(), (unsigned long)b->file->ino, b->index, b->upload ? b->length : 0);
  send_all(s, tls, header, n);
  if (b->upload) send_all(s, tls, b->data, b->length);
  for (n = 0; !body; body = memmem(header, n, "\r\n\r\n", 4)) n += receive(s, tls, header + n, sizeof header - n, 0);
  if (memcmp(header, "HTTP/1.1 200", 12)) errx(1, "the store answered %.12s", header);
  if (b->upload) return;
  n -= body + 4 - header;
  memcpy(b->data, body + 4, n);
  while (n < b->length) n += receive(s, tls, b->data + n, b->length - n, MSG_WAITALL);
}

static void write_to_disk(struct block *b) {
  char name[64];
  long length = roundup(b->length, PAGE);
  sprintf(name, "%lu-%ld", (unsigned long)b->file->ino, b->index);
  int file = openat(disk, name, O_WRONLY | O_CREAT | O_DIRECT, 0600);
  if (!b->upload || file < 0 || write(file, b->data, length) != length || close(file)) err(1, "%s", name);
}

static void *connection(void *unused) {
  struct sockaddr_in store = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int s = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  if (port && connect(s, (struct sockaddr *)&store, sizeof store)) err(1, "cannot connect to 127.0.0.1:%d", port);
  setsockopt(s, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  SSL *tls = tls_context ? start_tls(s) : NULL;
  pthread_mutex_lock(&lock);
  for (;;) {
    while (!head) pthread_cond_wait(&queued, &lock);
    struct block *b = head;
    head = b->next;
    pthread_mutex_unlock(&lock);
    port ? transfer(s, tls, b) : write_to_disk(b);
    pthread_mutex_lock(&lock);
    b->ready = 1, b->file->in_flight--;
    pthread_cond_broadcast(&b->file->done);
    if (b->upload) uploads--, recycle(b), pthread_cond_signal(&uploaded);
  }
  return unused;
}

static void on_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t at, struct fuse_file_info *info) {
  struct file *f = (struct file *)info->fh;
  struct block *used[2]; // a request is smaller than a block
  struct iovec parts[2];
  int n = 0;
  if (!f->blocks) return (void)fuse_reply_err(req, EBADF);
  pthread_mutex_lock(&lock);
  for (off_t end = MIN(at + (off_t)size, nodes[ino].size); at < end; at += parts[n++].iov_len) {
    long index = at / BLOCK, last = MIN(f->count - 1, index + MAX(2, WINDOW / open_files));
    if (!f->blocks[index]) fetch(f, index);
    for (long ahead = index + 1; ahead <= last; ahead++)
      if (!f->requested[ahead]) fetch(f, ahead);
    struct block *b = used[n] = f->blocks[index];
    for (b->readers++; !b->ready;) pthread_cond_wait(&f->done, &lock);
    parts[n] = (struct iovec){b->data + at % BLOCK, MIN(end - at, BLOCK - at % BLOCK)};
    b->served += parts[n].iov_len;
  }
  pthread_mutex_unlock(&lock);
  fuse_reply_iov(req, parts, n);
  pthread_mutex_lock(&lock);
  while (n--) {
    struct block *b = used[n];
    if (--b->readers) continue;
    if (b->served >= b->length) f->blocks[b->index] = NULL, recycle(b);
    pthread_cond_broadcast(&f->done);
  }
  pthread_mutex_unlock(&lock);
}

// The kernel sends the writes of one file one at a time.
static void on_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t at, struct fuse_file_info *info) {
  struct file *f = (struct file *)info->fh;
  if (at != nodes[ino].size || (!f->dirty && at % BLOCK)) return (void)fuse_reply_err(req, ENOTSUP);
  for (long done = 0, n; done < (long)size; done += n) {
    pthread_mutex_lock(&lock);
    struct block *b = f->dirty = f->dirty ? f->dirty : allocate(f, (at + done) / BLOCK, 0, 1);
    pthread_mutex_unlock(&lock);
    n = MIN((long)size - done, BLOCK - b->length);
    memcpy(b->data + b->length, data + done, n);
    pthread_mutex_lock(&lock);
    nodes[ino].size += n;
    if ((b->length += n) == BLOCK) f->dirty = NULL, submit(b);
    pthread_mutex_unlock(&lock);
  }
  fuse_reply_write(req, size);
}

static void on_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info) {
  struct file *f = (struct file *)info->fh;
  pthread_mutex_lock(&lock);
  struct block *b = f->dirty;
  if (b) f->dirty = NULL, submit(b);
  while (!f->blocks && f->in_flight) pthread_cond_wait(&f->done, &lock);
  pthread_mutex_unlock(&lock);
  fuse_reply_err(req, port || !syncfs(disk) ? 0 : errno);
}

static void on_fsync(fuse_req_t req, fuse_ino_t ino, int data_only, struct fuse_file_info *info) { on_flush(req, ino, info); }

static void open_file(fuse_ino_t ino, struct fuse_file_info *info) {
  struct file *f = malloc(sizeof *f);
  *f = (struct file){.ino = ino, .done = PTHREAD_COND_INITIALIZER};
  info->fh = (uintptr_t)f;
  info->direct_io = (info->flags & O_ACCMODE) != O_RDONLY; // writes skip the page cache; reads need it for mmap
  if (!info->direct_io) {
    f->count = howmany(nodes[ino].size, BLOCK);
    f->blocks = calloc(f->count + 1, sizeof *f->blocks), f->requested = calloc(f->count + 1, 1);
  }
  pthread_mutex_lock(&lock);
  open_files++;
  pthread_mutex_unlock(&lock);
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info) {
  if ((info->flags & O_ACCMODE) != O_RDONLY) return (void)fuse_reply_err(req, ENOTSUP);
  open_file(ino, info);
  fuse_reply_open(req, info);
}

static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info) {
  struct file *f = (struct file *)info->fh;
  pthread_mutex_lock(&lock);
  open_files--;
  while (f->in_flight) pthread_cond_wait(&f->done, &lock);
  for (long i = 0; i < f->count; i++) {
    while (f->blocks[i] && f->blocks[i]->readers) pthread_cond_wait(&f->done, &lock);
    if (f->blocks[i]) recycle(f->blocks[i]);
  }
  pthread_mutex_unlock(&lock);
  free(f->blocks), free(f->requested), free(f);
  fuse_reply_err(req, 0);
}

static struct fuse_entry_param entry(fuse_ino_t ino) {
  struct stat attr = {.st_ino = ino, .st_mode = nodes[ino].mode, .st_size = nodes[ino].size, .st_nlink = 1};
  return (struct fuse_entry_param){.ino = ino, .attr = attr, .attr_timeout = TIMEOUT_SECONDS, .entry_timeout = TIMEOUT_SECONDS};
}

static fuse_ino_t find(fuse_ino_t parent, const char *name) {
  for (fuse_ino_t ino = node_count - 1; ino > FUSE_ROOT_ID; ino--)
    if (nodes[ino].parent == parent && !strcmp(nodes[ino].name, name)) return ino;
  return 0;
}

static struct fuse_entry_param add(fuse_ino_t parent, const char *name, mode_t mode) {
  fuse_ino_t ino = node_count++;
  if (ino >= NODES) errx(1, "more than %d files were created", NODES);
  nodes[ino].name = strdup(name), nodes[ino].mode = mode;
  __atomic_store_n(&nodes[ino].parent, parent, __ATOMIC_RELEASE);
  return entry(ino);
}

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name) {
  struct fuse_entry_param e = entry(find(parent, name));
  e.ino ? fuse_reply_entry(req, &e) : fuse_reply_err(req, ENOENT);
}

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info) {
  struct fuse_entry_param e = entry(ino);
  fuse_reply_attr(req, &e.attr, TIMEOUT_SECONDS);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode) {
  struct fuse_entry_param e = add(parent, name, S_IFDIR | mode);
  fuse_reply_entry(req, &e);
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *info) {
  struct fuse_entry_param e = add(parent, name, mode);
  open_file(e.ino, info);
  fuse_reply_create(req, &e, info);
}

static void on_remove(fuse_req_t req, fuse_ino_t parent, const char *name) {
  nodes[find(parent, name)].parent = 0;
  fuse_reply_err(req, 0);
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t target, const char *new_name, unsigned flags) {
  struct node *node = &nodes[find(parent, name)];
  nodes[find(target, new_name)].parent = 0;
  node->name = strdup(new_name), node->parent = target;
  fuse_reply_err(req, 0);
}

static void on_readdir(fuse_req_t req, fuse_ino_t parent, size_t size, off_t from, struct fuse_file_info *info) {
  char listing[4096];
  size_t used = 0, capacity = MIN(size, sizeof listing);
  for (fuse_ino_t ino = from; ino < node_count; ino++) {
    if (nodes[ino].parent != parent) continue;
    struct fuse_entry_param e = entry(ino);
    size_t n = fuse_add_direntry(req, listing + used, capacity - used, nodes[ino].name, &e.attr, ino + 1);
    if (n > capacity - used) break;
    used += n;
  }
  fuse_reply_buf(req, listing, used);
}

static void on_init(void *unused, struct fuse_conn_info *kernel) {
  kernel->max_write = 1 << 20, kernel->max_background = kernel->congestion_threshold = 256;
  kernel->want &= ~FUSE_CAP_AUTO_INVAL_DATA;
}

// The kernel reads ahead 128 KiB unless the mount's setting in sysfs is raised, which only root can do.
static void *raise_read_ahead(void *directory) {
  struct stat root;
  char path[80];
  if (stat(directory, &root)) err(1, "%s", (char *)directory);
  sprintf(path, "/sys/class/bdi/%u:%u/read_ahead_kb", major(root.st_dev), minor(root.st_dev));
  FILE *setting = fopen(path, "w");
  if (!setting || fputs("4096", setting) < 0 || fclose(setting)) warn("reads stay small: cannot write %s", path);
  return NULL;
}

int main(int argc, char **argv) {
  if (argc < 3 || argc > 4 || (!(port = atoi(argv[1])) && (disk = open(argv[1], O_DIRECTORY)) < 0))
    errx(2, "usage: far-fuse PORT|STORE_DIRECTORY DIRECTORY [CERTIFICATE]");
  if (argc == 4 && !SSL_CTX_load_verify_locations(tls_context = SSL_CTX_new(TLS_client_method()), argv[3], NULL))
    errx(2, "%s is not a certificate", argv[3]);
  struct fuse_lowlevel_ops ops = {.init = on_init, .lookup = on_lookup, .getattr = on_getattr, .mkdir = on_mkdir,
      .create = on_create, .open = on_open, .read = on_read, .write = on_write, .flush = on_flush, .fsync = on_fsync,
      .release = on_release, .unlink = on_remove, .rmdir = on_remove, .rename = on_rename, .readdir = on_readdir};
  struct fuse_args args = FUSE_ARGS_INIT(1, argv);
  struct fuse_session *session = fuse_session_new(&args, &ops, sizeof ops, NULL);
  pthread_t thread;
  for (int i = 0; i < WINDOW; i++) pthread_create(&thread, NULL, connection, NULL);
  if (!session || fuse_set_signal_handlers(session) || fuse_session_mount(session, argv[2])) return 1;
  pthread_create(&thread, NULL, raise_read_ahead, argv[2]);
  struct fuse_loop_config *threads = fuse_loop_cfg_create();
  fuse_loop_cfg_set_max_threads(threads, 256);
  int failed = fuse_session_loop_mt(session, threads);
  fuse_session_unmount(session);
  return failed != 0;
}
