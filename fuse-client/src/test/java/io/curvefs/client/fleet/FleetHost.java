package io.curvefs.client.fleet;

import com.google.protobuf.ByteString;
import com.kenai.jffi.PageManager;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.SlabSource;
import io.curvefs.cache.tier.TieredBlockCache;
import io.curvefs.cache.tier.TieredCacheOptions;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.object.BlockSinkProvider;
import io.curvefs.client.file.object.BucketBlockLoader;
import io.curvefs.client.file.object.ObjectFileIoProvider;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.FileLocks;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.posix.LockList;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** One mount without FUSE. Its methods make the calls that the kernel would. Thread-safe. */
final class FleetHost {
  private static final CallerIdentity CALLER = new CallerIdentity(0, 0);
  private static final long BUFFER_BYTES = 16 << 20;
  private static final int APPEND_FLAGS = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;

  /** What a READDIRPLUS reply of 32 KiB holds. */
  private static final int ENTRIES_PER_REPLY = 190;

  private final MetaClient meta;
  private final Vfs vfs;
  private SessionId session;

  FleetHost(MetaClient meta, MetaOptions options, ObjectStore objects) throws IOException {
    this.meta = meta;
    this.session = meta.session();
    NamespaceClient namespace = new NamespaceClient(meta, options);
    PagePool pool = new PagePool(4 * BUFFER_BYTES, new SparseSlabs());
    BucketBlockLoader bucket = new BucketBlockLoader(namespace, meta, objects, WallClock.SYSTEM);
    TieredBlockCache cache =
        new TieredBlockCache(
            pool,
            new MemoryTier(pool, BUFFER_BYTES, BUFFER_BYTES, System::nanoTime),
            null,
            null,
            bucket,
            TieredCacheOptions.DEFAULTS);
    PageCache kernel = new PageCache(Kernel.NONE, Scheduler.SYSTEM, options.knownFiles());
    ObjectFileIoProvider data =
        new ObjectFileIoProvider(
            namespace,
            meta,
            bucket,
            cache,
            new DirtyMemoryLimiter(pool, BUFFER_BYTES, options.operationMax()),
            WallClock.SYSTEM,
            Duration.ofSeconds(5),
            kernel,
            BlockSinkProvider.BUCKET);
    this.vfs =
        new Vfs(
            namespace,
            meta,
            data,
            kernel,
            new NoControl(),
            new VfsOptions(InodeId.ROOT, false, BUFFER_BYTES));
    vfs.attributes().get(InodeId.ROOT);
  }

  /** Returns whether the session was replaced since the previous call. */
  synchronized boolean hasNewSession() throws IOException {
    SessionId previous = session;
    session = meta.session();
    return !session.equals(previous);
  }

  /** Disconnects without ending the session or returning its leases. */
  void crash() {
    meta.detach();
  }

  /** Paths are relative to the root, which is null. */
  InodeId resolve(@Nullable Path path) throws IOException {
    return path == null
        ? InodeId.ROOT
        : vfs.paths().lookup(resolve(path.getParent()), name(path)).id();
  }

  private boolean exists(InodeId parent, Path path) throws IOException {
    try {
      vfs.paths().lookup(parent, name(path));
      return true;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return false;
    }
  }

  void ensureDirectory(Path path) throws IOException {
    InodeId parent = resolve(path.getParent());
    try {
      if (!exists(parent, path)) {
        vfs.entries().make(CALLER, parent, name(path), FileType.DIRECTORY, 0755, 0);
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EEXIST || !exists(parent, path)) {
        throw e;
      }
    }
  }

  long create(Path path) throws IOException {
    InodeId parent = resolve(path.getParent());
    if (exists(parent, path)) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    return vfs.handles().createOpen(CALLER, parent, name(path), 0644).handle();
  }

  InodeId inodeOf(long handle) throws IOException {
    return vfs.handles().inodeOf(handle);
  }

  void write(long handle, long offset, byte[] content) throws IOException {
    vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(content));
  }

  /** Like the kernel, repeats the lookup once if the length that it has is stale. */
  long openToAppend(Path path) throws IOException {
    OpenResult opened;
    try {
      opened = vfs.requests().open(resolve(path), APPEND_FLAGS, 1);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      vfs.paths().expectRetry(1);
      opened = vfs.requests().open(resolve(path), APPEND_FLAGS, 1);
    }
    vfs.requests().finishOpen(opened, APPEND_FLAGS);
    return opened.handle();
  }

  void append(long handle, byte[] content) throws IOException {
    FileRequests.Io io = new FileRequests.Io(0, inodeOf(handle), handle, 0, APPEND_FLAGS, false);
    vfs.requests().write(io, ByteBuffer.wrap(content));
  }

  String read(Path path) throws IOException {
    InodeId inode = resolve(path);
    long handle = vfs.handles().open(inode, OpenMode.READ).handle();
    try {
      ByteBuffer content = ByteBuffer.allocate((int) vfs.attributes().get(inode).length());
      vfs.reads().read(handle, 0, content);
      return new String(content.array(), StandardCharsets.UTF_8);
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** Opens and closes a file, which is all that the mount sees of a read from the page cache. */
  void readCached(Path path, int flags) throws IOException {
    OpenResult opened = vfs.requests().open(resolve(path), flags, 1);
    vfs.requests().finishOpen(opened, flags);
    vfs.handles().release(opened.handle());
  }

  long atimeSeconds(Path path) throws IOException {
    return vfs.attributes().get(resolve(path)).atimeSeconds();
  }

  void setAtime(Path path, long seconds) throws IOException {
    SetAttributes.Builder set = SetAttributes.newBuilder().setInode(resolve(path).value());
    vfs.attributes().set(set.setAtime(Timestamp.newBuilder().setSeconds(seconds)));
  }

  void close(long handle) throws IOException {
    try {
      vfs.writes().flushOnClose(handle);
    } finally {
      vfs.handles().release(handle);
    }
  }

  void writeFile(Path path, byte[] content) throws IOException {
    long handle = create(path);
    write(handle, 0, content);
    close(handle);
  }

  void verifyFile(Path path, byte[] expected) throws IOException {
    long handle = vfs.handles().open(resolve(path), OpenMode.READ).handle();
    try {
      ByteBuffer content = ByteBuffer.allocate(expected.length + 1);
      vfs.reads().read(handle, 0, content);
      if (!content.flip().equals(ByteBuffer.wrap(expected))) {
        throw new IOException(path + " has wrong content");
      }
    } finally {
      vfs.handles().release(handle);
    }
  }

  void verifyListing(InodeId directory, int expected) throws IOException {
    long handle = vfs.directories().open(directory);
    int entries = -2; // the dot entries
    try {
      long[] offset = {0};
      int[] inReply = {0};
      do {
        inReply[0] = 0;
        vfs.directories()
            .readWithAttributes(
                handle,
                offset[0],
                (name, inode, type, next, attributes, leased) -> {
                  if (inReply[0] == ENTRIES_PER_REPLY) {
                    return false;
                  }
                  inReply[0]++;
                  offset[0] = next;
                  return true;
                });
        entries += inReply[0];
      } while (inReply[0] > 0);
    } finally {
      vfs.directories().release(handle);
    }
    if (entries != expected) {
      throw new IOException("listed " + entries + " entries instead of " + expected);
    }
  }

  void unlink(Path path) throws IOException {
    InodeId parent = resolve(path.getParent());
    vfs.paths().lookup(parent, name(path));
    vfs.entries().unlink(parent, name(path));
  }

  /** Opens a file and waits for its flock. Closing the returned handle unlocks it. */
  long lock(Path path, FileLock.Type type) throws IOException {
    long handle = vfs.handles().open(resolve(path), OpenMode.READ).handle();
    FileLock lock =
        FileLock.newBuilder()
            .setOwner(handle)
            .setFlock(true)
            .setType(type)
            .setLast(LockList.END)
            .build();
    CompletableFuture<Long> result = new CompletableFuture<>();
    vfs.locks()
        .await(
            handle,
            lock,
            new FileLocks.LockWaiter() {
              @Override
              public boolean isInterrupted() {
                return false;
              }

              @Override
              public void granted() {
                result.complete(handle);
              }

              @Override
              public void failed(Exception why) {
                result.completeExceptionally(why);
              }
            });
    return result.join();
  }

  private static ByteString name(Path path) {
    return ByteString.copyFromUtf8(path.getFileName().toString());
  }

  /** Takes memory only where it is written, unlike direct buffers and huge pages. */
  private static final class SparseSlabs implements SlabSource {
    private static final int MADV_NOHUGEPAGE = 15;

    @Override
    public ByteBuffer allocate(int bytes) {
      PageManager pages = PageManager.getInstance();
      long address =
          pages.allocatePages(
              (int) (bytes / pages.pageSize()), PageManager.PROT_READ | PageManager.PROT_WRITE);
      if (address == -1 || address == 0) {
        throw new OutOfMemoryError("mmap failed");
      }
      LibC.INSTANCE.madvise(address, bytes, MADV_NOHUGEPAGE);
      return NativeMemory.buffer(address, bytes);
    }

    @Override
    public void discard(ByteBuffer slab) {}
  }

  private static final class NoControl implements ControlXattrs {
    @Override
    public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name) {
      return null;
    }

    @Override
    public boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value) {
      return false;
    }
  }
}
