package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.content.Contents;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.ReadStream;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/**
 * Open files and their handles. All handles of a file share one {@link FileContent}. Thread-safe.
 */
final class OpenFiles {
  private final NamespaceClient namespace;
  private final Contents data;
  private final SeenVersions seen;
  private final long readAheadBytesMax;
  private final Handles<FileHandle> handles = new Handles<>();
  private volatile @Nullable OpenListener listener;

  @GuardedBy("this")
  private final Map<InodeId, Shared> files = new HashMap<>();

  private static final class Shared {
    final FileContent data;
    int handles;

    /** Handles that have written to the file. */
    final Set<FileHandle> writers = ConcurrentHashMap.newKeySet();

    /**
     * Generation of the file most recently opened with this inode id; see {@link Attributes#born}.
     */
    volatile int born;

    /** Held shared by writes, and exclusively while holes are filled with zeros. */
    final ReadWriteLock writing = new ReentrantReadWriteLock();

    Shared(FileContent data) {
      this.data = data;
    }
  }

  @FunctionalInterface
  interface Work {
    void run() throws IOException;
  }

  /** The state of one open(2) call. */
  static final class FileHandle {
    final FileContent data;
    final ReadStream stream;

    /** The file's data version at open. */
    final long version;

    private final Shared file;
    private final int born;

    private final AtomicBoolean used = new AtomicBoolean();
    private final AtomicBoolean read = new AtomicBoolean();

    /**
     * The file's {@link FileContent#turn} at this handle's first write; negative if it has not
     * written.
     */
    private final AtomicLong writesSince = new AtomicLong(-1);

    /**
     * Whether the handle was written since its last close(2); other processes may hold duplicate
     * descriptors.
     */
    private final AtomicBoolean written = new AtomicBoolean();

    /** The file's {@link FileContent#failures} at the open. */
    private final long failuresAtOpen;

    /** The last close(2) has failed, so its caller knows that the data is not durable. */
    private volatile boolean closeFailed;

    private FileHandle(Shared file, ReadStream stream, Attributes opened) {
      this.file = file;
      this.data = file.data;
      this.stream = stream;
      this.version = opened.dataVersion();
      this.born = opened.born();
      this.failuresAtOpen = data.failures();
    }

    /** Returns true exactly once, for the first read. */
    boolean beginsToRead() {
      return !read.get() && read.compareAndSet(false, true);
    }

    /**
     * Fails if dirty data of the file was dropped since the open. The error is sticky: processes
     * share a handle, and a child's close must not consume it.
     */
    void reportFailure() throws RefusedException {
      if (data.failures() > failuresAtOpen) {
        throw FileContent.dataDropped(data.inode());
      }
    }

    /** Blocks until all written data is durable. */
    void flush() throws IOException {
      flush(data::flush);
    }

    void write(long offset, ByteBuffer src) throws IOException {
      if (writesSince.get() < 0) {
        writesSince.compareAndSet(-1, data.turn());
        file.writers.add(this);
      }
      file.writing.readLock().lock();
      try {
        data.write(offset, src, failuresAtOpen);
      } finally {
        file.writing.readLock().unlock();
      }
      closeFailed = false;
      written.set(true); // after the write: a duplicate descriptor may have been closed meanwhile
    }

    /** Runs an action while all other writes of this mount to the file are blocked. */
    void alone(Work work) throws IOException {
      file.writing.writeLock().lock();
      try {
        work.run();
      } finally {
        file.writing.writeLock().unlock();
      }
    }

    /** Flushes for close(2), including the close of a duplicate descriptor in another process. */
    void closing() throws IOException {
      boolean wrote = written.getAndSet(false);
      try {
        flush(wrote ? () -> data.closing(writesSince.get()) : data::flush);
        closeFailed = false;
      } catch (IOException e) {
        closeFailed = true;
        written.compareAndSet(false, wrote);
        throw e;
      }
    }

    private void flush(Work flush) throws IOException {
      reportFailure();
      flush.run();
      reportFailure();
    }
  }

  OpenFiles(NamespaceClient namespace, Contents data, SeenVersions seen, long readAheadBytesMax) {
    this.seen = seen;
    this.namespace = namespace;
    this.data = data;
    this.readAheadBytesMax = readAheadBytesMax;
  }

  void listen(OpenListener newListener) {
    listener = newListener;
  }

  /** Creates a handle for a file that is already registered as open at the metaserver. */
  long add(NamespaceClient.Opened opened) {
    Shared shared;
    synchronized (this) {
      shared =
          files.computeIfAbsent(opened.attributes().id(), inode -> new Shared(data.open(inode)));
      shared.handles++;
      shared.born = Math.max(shared.born, opened.attributes().born());
    }
    FileContent file = shared.data;
    file.opened(opened);
    OpenListener told = listener;
    if (told != null) {
      told.opened(file.inode());
    }
    FileHandle handle = new FileHandle(shared, file.stream(readAheadBytesMax), opened.attributes());
    return handles.add(handle);
  }

  /**
   * Returns the open file for a handle.
   *
   * @throws RefusedException ESTALE if its inode id denotes a different file since the metadata was
   *     restored from a backup
   */
  FileHandle get(long handle) throws RefusedException {
    FileHandle found = handles.get(handle);
    if (found.born != found.file.born) {
      throw new RefusedException(
          Refusal.ESTALE,
          "inode "
              + found.data.inode()
              + " is a different file since the metadata was restored from a backup: open it again");
    }
    return found;
  }

  /**
   * Like {@link #get}, for a request that proves that the kernel has received the response to the
   * open.
   */
  FileHandle use(long handle) throws RefusedException {
    FileHandle open = get(handle);
    if (!open.used.get() && open.used.compareAndSet(false, true)) {
      seen.used(open.data.inode(), open.version);
    }
    return open;
  }

  /**
   * Returns the file's I/O object if the file is open in this mount or has uncommitted data,
   * otherwise null.
   */
  @Nullable FileContent find(InodeId inode) {
    return data.find(inode);
  }

  /** Blocks until the data that this mount wrote to a file is visible to other mounts. */
  void drain(InodeId inode) throws IOException {
    FileContent file = find(inode);
    if (file != null) {
      file.drain();
    }
  }

  /**
   * As {@link #drain}, before a file gets a new name. Also fails while a writer whose data was
   * dropped has the file open.
   */
  void publish(InodeId inode) throws IOException {
    Shared shared;
    synchronized (this) {
      shared = files.get(inode);
    }
    List<FileHandle> writers = shared == null ? List.of() : List.copyOf(shared.writers);
    drain(inode);
    for (FileHandle writer : writers) {
      writer.reportFailure();
    }
  }

  /** See {@link Contents#awaitSeen}. */
  void awaitSeen() throws IOException {
    data.awaitSeen();
  }

  /** Runs an action on a file's I/O object, whether or not the file is open. */
  <T> T withContent(InodeId inode, ContentWork<T> work) throws IOException {
    FileContent file = data.open(inode);
    try {
      return work.on(file);
    } finally {
      data.close(file);
    }
  }

  /** An action on a file's I/O object. */
  @FunctionalInterface
  interface ContentWork<T> {
    T on(FileContent file) throws IOException;
  }

  /** Whether any file, open or closed, may have uncommitted data. */
  boolean mayHaveUncommitted() {
    synchronized (this) {
      if (!files.isEmpty()) {
        return true;
      }
    }
    return data.backlog().staged().map(usage -> usage.blocks() > 0).orElse(false);
  }

  /** Returns the number of open files with dirty data. */
  int dirty() {
    List<Shared> open;
    synchronized (this) {
      open = List.copyOf(files.values());
    }
    return (int) open.stream().filter(shared -> shared.data.isDirty()).count();
  }

  /**
   * Releases a handle, flushing first unless its close has just failed to flush. Data that is still
   * dirty after the last handle is released is dropped.
   */
  void release(long handle) throws IOException {
    FileHandle released = handles.remove(handle);
    InodeId inode = released.data.inode();
    try {
      if (!released.closeFailed && released.data.isDirty()) {
        released.data.flush();
      }
    } finally {
      released.file.writers.remove(released);
      boolean last = false;
      synchronized (this) {
        Shared shared = files.get(inode);
        if (shared != null && --shared.handles == 0) {
          files.remove(inode);
          data.close(shared.data);
          last = true;
        }
      }
      namespace.close(inode);
      OpenListener told = listener;
      if (last && told != null) {
        told.closed(inode);
      }
    }
  }

  int count() {
    return handles.size();
  }
}
